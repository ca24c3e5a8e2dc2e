package index

import (
	"math/bits"
	"reflect"

	"catena/chain"
)

// Hash is a 128-bit hash of a sequence of numbers. The zero value is ready to use.
type Hash struct{ A, B uint64 }

// Add adds a number to the hash.
func (h *Hash) Add(v uint64) {
	h.A = (bits.RotateLeft64(h.A, 27) ^ v) * 0x9E3779B97F4A7C15
	h.A ^= h.A >> 32
	h.B = bits.RotateLeft64(h.B+v*0xC2B2AE3D27D4EB4F, 31)*0xBF58476D1CE4E5B9 + 0x165667B19E3779F9
	h.B ^= h.B >> 29
}

// AddString adds a string and its length to the hash.
func (h *Hash) AddString(s string) {
	h.Add(uint64(len(s)))
	for len(s) >= 8 {
		h.Add(uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
			uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56)
		s = s[8:]
	}
	var last uint64
	for i := range len(s) {
		last |= uint64(s[i]) << (8 * i)
	}
	h.Add(last)
}

// Fingerprint adds to h everything that the replica's future behaviour depends on, relative to the
// time of its last step. Replicas with the same fingerprint behave the same from then on. ruleOf
// lists the exceptions: fields that only number events or schedule repeated reports are ignored,
// and all expired deadlines are equal. Every other field is added unchanged.
func (r *Replica) Fingerprint(h *Hash) {
	f := fingerprint{r: r, h: h}
	f.fields(reflect.ValueOf(r).Elem())
}

// FingerprintMessage adds a complete message to h.
func FingerprintMessage(h *Hash, m Message) {
	f := fingerprint{h: h}
	h.AddString(reflect.TypeOf(m).String())
	f.value(reflect.ValueOf(m))
}

type fieldRule uint8

const (
	counts   fieldRule = iota // added unchanged
	ignored                   // no behaviour depends on it
	token                     // only its order among the writes in flight matters
	deadline                  // all expired deadlines are equal
	recent                    // a past time that matters for a quarter of a lease
)

// ruleOf returns how to treat a field. Fields that it does not name are added unchanged.
func ruleOf(owner, field string) fieldRule {
	switch owner {
	case "Replica":
		switch field {
		case "cfg", "machine": // identical in all states of an exploration, or up to the caller
			return ignored
		case "now": // up to the caller
			return ignored
		case "out": // has the caller's effects, copies of cfg, and a counter that only numbers later events
			return ignored
		case "heldLease": // only for reports
			return ignored
		case "configToken":
			return token
		case "waitUntil":
			return deadline
		}
	case "writeQueue":
		if field == "last" { // only numbers later events
			return ignored
		}
	case "write":
		if field == "token" {
			return token
		}
	case "commitPath":
		if field == "token" {
			return token
		}
	case "install":
		if field == "page" || field == "earlier" || field == "ended" {
			return token
		}
	case "pages":
		if field == "id" { // of a page that is read at once
			return ignored
		}
	case "lease":
		switch field {
		case "until", "published":
			return deadline
		case "askedAt":
			return recent
		case "heard": // only for reports of silence
			return ignored
		}
	case "downLink":
		if field == "heard" || field == "awaitingAcks" { // only for reports of silence
			return ignored
		}
		if field == "wallMs" || field == "skewMs" { // the clocks of an exploration agree
			return ignored
		}
	case "Ack", "LeaseRequest":
		if field == "WallMs" { // only sets wallMs and skewMs
			return ignored
		}
	case "reports":
		if field == "due" || field == "next" { // only schedules repeated reports
			return ignored
		}
	}
	return counts
}

// fingerprint adds values to a hash. r is nil for messages.
type fingerprint struct {
	r *Replica
	h *Hash
}

func (f *fingerprint) fields(v reflect.Value) {
	t := v.Type()
	for i := range v.NumField() {
		fv := v.Field(i)
		switch ruleOf(t.Name(), t.Field(i).Name) {
		case counts:
			f.value(fv)
		case token:
			f.h.Add(f.pending(fv.Uint()))
		case deadline:
			f.h.Add(pastOr(instant(fv), f.r.now.Mono))
		case recent:
			f.h.Add(pastOr(instant(fv).Add(f.r.cfg.Lease/4), f.r.now.Mono))
		}
	}
}

// pending returns a token's position, counted from the end of the writes in flight.
func (f *fingerprint) pending(t uint64) uint64 {
	switch {
	case t == 0:
		return 0
	case len(f.r.writes.pending) == 0 || t < f.r.writes.pending[0].token:
		return 1 // on disk
	}
	return 2 + f.r.writes.last - t
}

func (f *fingerprint) value(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		n := uint64(0)
		if v.Bool() {
			n = 1
		}
		f.h.Add(n)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		f.h.Add(uint64(v.Int()))
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		f.h.Add(v.Uint())
	case reflect.String:
		f.h.AddString(v.String())
	case reflect.Struct:
		f.fields(v)
	case reflect.Pointer:
		f.pointer(v)
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			f.bytes(v)
			return
		}
		f.h.Add(uint64(v.Len()))
		for i := range v.Len() {
			f.value(v.Index(i))
		}
	case reflect.Map:
		f.mapping(v)
	case reflect.Interface:
		f.answer(v)
	default:
		panic("index: fingerprint of a " + v.Type().String())
	}
}

func (f *fingerprint) pointer(v reflect.Value) {
	if v.IsNil() {
		f.h.Add(0)
		return
	}
	f.h.Add(1)
	if v.Type() == reflect.TypeFor[*Entry]() {
		e := v.Elem()
		f.value(e.FieldByName("Digest"))
		f.value(e.FieldByName("Seq"))
		f.value(e.FieldByName("Epoch"))
		f.value(e.FieldByName("Body"))
		return
	}
	f.value(v.Elem())
}

func (f *fingerprint) bytes(v reflect.Value) {
	n := v.Len()
	f.h.Add(uint64(n))
	var word uint64
	for i := range n {
		word = word<<8 | v.Index(i).Uint()
		if i%8 == 7 || i == n-1 {
			f.h.Add(word)
			word = 0
		}
	}
}

// mapping adds a map's pairs independent of their order.
func (f *fingerprint) mapping(v reflect.Value) {
	var sum Hash
	for it := v.MapRange(); it.Next(); {
		var one Hash
		g := fingerprint{r: f.r, h: &one}
		g.value(it.Key())
		g.value(it.Value())
		sum.A += one.A
		sum.B += one.B
	}
	f.h.Add(uint64(v.Len()))
	f.h.Add(sum.A)
	f.h.Add(sum.B)
}

// answer adds a machine's answer by its fields.
func (f *fingerprint) answer(v reflect.Value) {
	if v.IsNil() {
		f.h.Add(0)
		return
	}
	f.h.AddString(v.Elem().Type().String())
	f.value(v.Elem())
}

func instant(v reflect.Value) chain.Instant { return chain.Instant(v.Int()) }

// pastOr returns t, or the same value for every t that has passed.
func pastOr(t, now chain.Instant) uint64 {
	if t <= now {
		return 0
	}
	return uint64(t)
}
