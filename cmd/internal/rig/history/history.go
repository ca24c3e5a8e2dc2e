package history

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
)

// Keys is the number of registers in a group. Their keys have a common prefix, so that a
// listing reads all of them.
const Keys = 3

// Registers is the state of a group. It has the value of each key, or 0 if there is no object.
type Registers [Keys]uint64

// Action is the kind of an operation.
type Action uint8

// The actions. DeleteQuiet is a delete that does not report whether the object existed, as in S3.
const (
	Put Action = iota
	PutAbsent
	PutMatch
	Delete
	DeleteQuiet
	Get
	List
)

var actionNames = [...]string{"put", "put if absent", "put if match", "delete", "quiet delete", "get", "list"}

func (a Action) String() string { return actionNames[a] }

// IsPut reports whether the action writes a value.
func (a Action) IsPut() bool { return a <= PutMatch }

// IsWrite reports whether the action can change a register.
func (a Action) IsWrite() bool { return a <= DeleteQuiet }

// Call is an operation with its arguments.
type Call struct {
	Do    Action
	Key   int
	Value uint64 // to write
	Match uint64 // expected old value of PutMatch
}

// Outcome is the outcome of an operation.
type Outcome uint8

// The outcomes.
const (
	OK Outcome = iota
	// Refused means that a condition did not hold.
	Refused
	// Missing means that a get or a put if match found no object.
	Missing
	// Unknown means that the operation may have taken effect, or may still do so.
	Unknown
)

// Result is the result of an operation.
type Result struct {
	Out Outcome
	// Seen has the values that a list has returned. For a get, the value is in Seen[0].
	Seen    Registers
	Existed bool // result of a delete
}

// step is the sequential specification of a group. It reports whether the result is possible in
// state s, and returns the next state.
func step(s Registers, c Call, r Result) (bool, Registers) {
	is := s[c.Key]
	next := s
	switch c.Do {
	case Put:
		next[c.Key] = c.Value
		return r.Out == OK || r.Out == Unknown, next
	case PutAbsent:
		return conditional(s, is == 0, Refused, c, r)
	case PutMatch:
		no := Refused
		if is == 0 {
			no = Missing
		}
		return conditional(s, is == c.Match, no, c, r)
	case Delete:
		next[c.Key] = 0
		return r.Out == Unknown || r.Out == OK && r.Existed == (is != 0), next
	case DeleteQuiet:
		next[c.Key] = 0
		return r.Out == Unknown || r.Out == OK, next
	case Get:
		if r.Out == Missing {
			return is == 0, s
		}
		return r.Seen[0] == is && is != 0, s
	case List:
		return r.Seen == s, s
	}
	return false, s
}

// conditional is the specification of a conditional put. no is the outcome if the condition does
// not hold.
func conditional(s Registers, holds bool, no Outcome, c Call, r Result) (bool, Registers) {
	if holds {
		next := s
		next[c.Key] = c.Value
		return r.Out == OK || r.Out == Unknown, next
	}
	return r.Out == no || r.Out == Unknown, s
}

func model() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return Registers{} },
		Step: func(state, in, out any) (bool, any) {
			return step(state.(Registers), in.(Call), out.(Result))
		},
		DescribeOperation: func(in, out any) string { return describe(in.(Call), out.(Result)) },
	}
}

func describe(c Call, r Result) string {
	s := fmt.Sprintf("%s k%d", c.Do, c.Key)
	if c.Value != 0 {
		s += fmt.Sprintf(" = %d", c.Value)
	}
	if c.Match != 0 {
		s += fmt.Sprintf(" if %d", c.Match)
	}
	switch r.Out {
	case Refused:
		return s + " -> refused"
	case Missing:
		return s + " -> missing"
	case Unknown:
		return s + " -> ?"
	}
	switch c.Do {
	case Get:
		return s + fmt.Sprintf(" -> %d", r.Seen[0])
	case List:
		return s + fmt.Sprintf(" -> %v", r.Seen)
	case Delete:
		return s + fmt.Sprintf(" -> existed %v", r.Existed)
	}
	return s + " -> ok"
}

// Group has the operations on one group of registers. Its methods may be called concurrently.
type Group struct {
	// Prefix is the common prefix of the keys.
	Prefix string
	// Divided must be set before Check if the keys may be in several tablets. A listing then counts as one get for each key.
	Divided bool
	mu      sync.Mutex
	ops     []porcupine.Operation
	// unknown is the number of operations with an unknown outcome. Each doubles the checker's
	// work.
	unknown int
}

// Clock is a logical clock for calls and returns of all clients. Real time would have ties.
type Clock struct{ n atomic.Int64 }

// Next returns a time after all earlier ones.
func (t *Clock) Next() int64 { return t.n.Add(1) }

// Add records an operation that began at from and ended at to. An operation with an unknown outcome
// never ends.
func (g *Group) Add(client int, c Call, from int64, r Result, to int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.Out == Unknown {
		g.unknown++
		to = math.MaxInt64
	}
	g.ops = append(g.ops, porcupine.Operation{ClientId: client, Input: c, Call: from, Output: r, Return: to})
}

// Size returns the number of operations, and of those with an unknown outcome.
func (g *Group) Size() (ops, unknown int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.ops), g.unknown
}

// ErrNotLinearizable is returned for a history that is not linearizable.
var ErrNotLinearizable = errors.New("history: not linearizable")

// ErrNoVerdict is returned if the checker did not finish in time.
var ErrNoVerdict = errors.New("history: no verdict")

// Check returns an error unless the history is linearizable. It also fails if the checker does not
// finish in time.
func (g *Group) Check(within time.Duration) error {
	g.mu.Lock()
	ops := append([]porcupine.Operation(nil), g.ops...)
	g.mu.Unlock()
	m := model()
	if g.Divided {
		ops, m.Partition = listingsAsGets(ops), byKey
	}
	switch porcupine.CheckOperationsTimeout(m, ops, within) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("%w on the %d operations of %s in %s", ErrNoVerdict, len(ops), g.Prefix, within)
	}
	var b strings.Builder
	for _, op := range ops {
		fmt.Fprintf(&b, "\n  client %d [%d, %d] %s", op.ClientId, op.Call, op.Return, describe(op.Input.(Call), op.Output.(Result)))
	}
	return fmt.Errorf("%w: %s:%s", ErrNotLinearizable, g.Prefix, b.String())
}

func listingsAsGets(ops []porcupine.Operation) (out []porcupine.Operation) {
	for _, op := range ops {
		if op.Input.(Call).Do != List {
			out = append(out, op)
			continue
		}
		for key, value := range op.Output.(Result).Seen {
			op.Input, op.Output = Call{Do: Get, Key: key}, Result{Seen: Registers{value}}
			if value == 0 {
				op.Output = Result{Out: Missing}
			}
			out = append(out, op)
		}
	}
	return out
}

// byKey partitions a history without listings. Its registers are independent.
func byKey(ops []porcupine.Operation) [][]porcupine.Operation {
	parts := make([][]porcupine.Operation, Keys)
	for _, op := range ops {
		key := op.Input.(Call).Key
		parts[key] = append(parts[key], op)
	}
	return parts
}
