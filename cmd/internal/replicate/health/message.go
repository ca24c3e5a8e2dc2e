package health

import (
	"fmt"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// maxKeys bounds the damaged keys that are named.
const maxKeys = 10

// Message is a site's health on its way to another site. It has an age in place of a time, because their clocks differ.
type Message struct {
	adminapi.SiteHealth
	Age time.Duration `json:"age,omitempty"`
}

// NewMessage returns nil for nil.
func NewMessage(h *adminapi.SiteHealth, now time.Time) *Message {
	if h == nil {
		return nil
	}
	m := &Message{SiteHealth: *Sanitize(h), Age: now.Sub(h.Checked).Abs()}
	m.Checked = time.Time{}
	return m
}

// Receive returns the health in a message that has just arrived, or nil for nil. It does not trust the sender.
func (m *Message) Receive(now time.Time) *adminapi.SiteHealth {
	if m == nil {
		return nil
	}
	h := Sanitize(&m.SiteHealth)
	h.Checked = now.Add(-m.Age.Abs()).UTC().Truncate(time.Millisecond)
	return h
}

// Sanitize returns a copy that names only a few keys, each as a short line of plain text. It returns nil for nil.
func Sanitize(h *adminapi.SiteHealth) *adminapi.SiteHealth {
	if h == nil {
		return nil
	}
	out := *h
	out.Damaged, out.DamagedKeys = max(h.Damaged, int64(len(h.DamagedKeys))), nil
	for _, key := range h.DamagedKeys[:min(len(h.DamagedKeys), maxKeys)] {
		out.DamagedKeys = append(out.DamagedKeys, phrase.Printable(fmt.Sprintf("%.200s", key), ""))
	}
	return &out
}

// OfBucket returns a site's own health without the damage of other buckets, which is no concern of this bucket's source.
// Damage without a name may be in any bucket. It returns nil for nil.
func OfBucket(h *adminapi.SiteHealth, bucket string) *adminapi.SiteHealth {
	if h == nil {
		return nil
	}
	out := *h
	out.IsUnsure, out.DamagedKeys = h.IsUnsure || h.Damaged > int64(len(h.DamagedKeys)), nil
	for _, key := range h.DamagedKeys {
		if strings.HasPrefix(key, bucket+"/") {
			out.DamagedKeys = append(out.DamagedKeys, key)
		}
	}
	out.Damaged = int64(len(out.DamagedKeys))
	return &out
}
