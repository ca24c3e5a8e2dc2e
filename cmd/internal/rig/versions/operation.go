package versions

import (
	"fmt"
	"math"
	"time"

	"catena/s3api/objects"
)

// never is later than all times. Times are in milliseconds since 1970.
const never = math.MaxInt64

// action is the kind of an operation on a key.
type action string

const (
	put          action = "put"
	addMarker    action = "add marker"
	remove       action = "remove"
	setRetention action = "set retention"
	setHold      action = "set hold"
	get          action = "get"
	list         action = "list"
)

func (a action) isWrite() bool     { return a != get && a != list }
func (a action) addsVersion() bool { return a == put || a == addMarker }

// outcome is how an operation has ended. Operations that have certainly had no effect, and have seen nothing, are not recorded.
type outcome string

const (
	done    outcome = "ok"
	locked  outcome = "locked"
	missing outcome = "missing"
	// metMarker means that the named version is a delete marker.
	metMarker outcome = "delete marker"
	unknown   outcome = "unknown"
)

// lock is an objects.Lock that can be compared.
type lock struct {
	mode   objects.LockMode
	until  int64
	isHeld bool
}

func lockOf(l objects.Lock) lock {
	out := lock{mode: l.Retention.Mode, isHeld: l.Hold == objects.HoldOn}
	if out.mode != objects.NoRetention {
		out.until = l.Retention.Until.UnixMilli()
	}
	return out
}

func (l lock) retention() objects.Retention {
	if l.mode == objects.NoRetention {
		return objects.Retention{}
	}
	return objects.Retention{Mode: l.mode, Until: time.UnixMilli(l.until)}
}

func (l lock) String() string {
	s := [...]string{"no retention", "governance", "compliance"}[l.mode]
	if l.mode != objects.NoRetention {
		s += " until " + formatTime(l.until)
	}
	if l.isHeld {
		s += ", held"
	}
	return s
}

// entry is a version in a listing.
type entry struct {
	id string
	// value determines the bytes. It is 0 for a delete marker.
	value uint64
}

// operation is a request for one key, with its result.
type operation struct {
	do action
	// entry is the version that the operation names, adds or has read. The id of a get is empty for the current version.
	entry
	// lock is the one to set, or the one that a get has seen.
	lock   lock
	bypass bool

	out outcome
	// seen has the result of a list, newest first, or the one entry of a get.
	seen []entry
	// from and to order the operations. begin and end are true times. If the outcome is unknown, to and end are never.
	from, to, begin, end int64
}

func (o *operation) String() string {
	s := fmt.Sprintf("[%s, %s] %s %s", formatTime(o.begin), formatTime(o.end), o.do, o.id)
	if o.do == put {
		s += fmt.Sprint(" = ", o.value)
	}
	if o.lock != (lock{}) {
		s += fmt.Sprintf(" (%s)", o.lock)
	}
	if o.bypass {
		s += " with bypass"
	}
	if s += " -> " + string(o.out); o.seen != nil {
		s += fmt.Sprint(" ", o.seen)
	}
	return s
}

func formatTime(ms int64) string {
	if ms == never {
		return "never"
	}
	return time.UnixMilli(ms).UTC().Format("01-02 15:04:05.000")
}
