package chaintest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

// Runs with splits use the real state machine of a tablet. This file makes it look like registers to clients and checks. A register
// is an inline object with the value. Each entry raises the rev by one, so an object's rev is the seq that wrote it.

// bucket contains all objects.
var bucket = chain.BucketID{1}

func objectKey(key int) string { return "k" + strconv.Itoa(key) }
func ownerOf(key int) []byte   { return chain.OwnerKey(bucket, objectKey(key)) }

// firstTablet returns the tablet before any split. It begins below the first object.
func firstTablet() chain.Tablet {
	return chain.Tablet{ID: 1, Chain: 1, Generation: 1, Start: chain.OwnerKey(bucket, "")}
}

// tabletMachine implements machine. Requests name generation 1, like those of a gateway with the oldest map.
type tabletMachine struct {
	*tablet.Machine
	p    *indexProc
	fail failFunc
}

func newTabletMachine(p *indexProc, t chain.Tablet, fail failFunc) *tabletMachine {
	return &tabletMachine{Machine: tablet.NewMachine(tablet.Config{Tablet: t}), p: p, fail: fail}
}

// keys returns the range of a replica that runs a real tablet.
func (p *indexProc) keys() *tablet.Range { return p.machine.(*tabletMachine).Range() }

func (m *tabletMachine) check(err error) {
	if err != nil {
		m.fail("tablet of replica %s: %v", m.p.id, err)
	}
}

// Reload implements index.Machine.
func (m *tabletMachine) Reload(applied index.Applied) { m.check(m.Load(m.p.rows, applied)) }

// Evaluate implements index.Machine.
func (m *tabletMachine) Evaluate(cmd index.Command, _ index.ReadSet, at index.Position) index.Evaluation {
	c, ok := cmd.(command)
	if !ok {
		return m.Machine.Evaluate(cmd, nil, at)
	}
	request := m.translate(c)
	read, err := m.Gather(request, m.p.rows)
	m.check(err)
	v := m.Machine.Evaluate(request, read, at)
	switch a := v.Answer.(tablet.Answer); a.Status {
	case tablet.StatusOK:
		v.Answer = answer{op: c.op, ok: true, entry: true, seq: a.Rev}
	case tablet.RefusedTablet, tablet.RefusedBucket, tablet.RefusedObservedTime, tablet.NewerBucket:
		v.Answer = answer{refused: true}
	default:
		m.check(fmt.Errorf("op %d: %s %s", c.op, a.Status, a.Detail))
	}
	return v
}

func (m *tabletMachine) translate(c command) *tablet.Command {
	out := &tablet.Command{
		Op: opID(c.op), ObservedTime: c.observed, Repeat: c.repeat, Tablet: m.Range().ID, Generation: 1,
		Bucket: bucket, BucketGen: m.bucketGeneration(), Key: m.lowestKey(),
	}
	switch c.kind {
	case opPut:
		body := strconv.AppendUint(nil, c.value, 10)
		object := tablet.Object{Size: int64(len(body)), Layout: tablet.Layout{Kind: tablet.LayoutInline, Blob: opID(c.op)}}
		out.Key, out.Action = objectKey(c.key), &tablet.PutObject{Object: object, Bytes: body}
	case opSetBucket:
		out.Action = &tablet.SetBucket{Row: tablet.BucketRow{Generation: out.BucketGen + 1}}
	case opEmpty:
		out.Action = &tablet.Empty{}
	}
	return out
}

func (m *tabletMachine) lowestKey() string { return string(m.Range().Start[len(bucket):]) }

// bucketGeneration returns the generation of the committed bucket row, or 0 if there is none.
func (m *tabletMachine) bucketGeneration() uint64 {
	res, err := m.query(m.p.rows, tablet.Query{Key: m.lowestKey(), Ask: tablet.AskBucket{}})
	m.check(err)
	if res.Bucket == nil {
		return 0
	}
	return res.Bucket.Generation
}

func (m *tabletMachine) query(r rows, q tablet.Query) (tablet.Result, error) {
	q.Tablet, q.Generation, q.Bucket = m.Range().ID, 1, bucket
	return tablet.Run(&q, tablet.View{Tablet: m.Range().Tablet, Applied: m.p.applied}, r)
}

func (m *tabletMachine) read(r rows, key int) (answer, error) {
	res, err := m.query(r, tablet.Query{BucketGen: m.bucketGeneration(), Key: objectKey(key), Ask: tablet.AskObject{Bytes: true}})
	if err != nil || res.Status != tablet.StatusOK {
		return answer{refused: res.Status.Refused()}, err
	}
	value, err := strconv.ParseUint(string(res.Object.Bytes), 10, 64)
	return answer{exists: true, value: value, seq: res.Object.Object.Rev}, err
}

func (m *tabletMachine) apply(r rows, e *index.Entry) {
	changes, err := tablet.DecodeRows(e.Body)
	m.check(err)
	for _, put := range changes.Puts {
		if put.Payload {
			put.Value = e.Payload
		}
		r[string(put.Key)] = string(put.Value)
	}
	for _, key := range changes.Deletes {
		delete(r, string(key))
	}
}

func (m *tabletMachine) cloneFor(p *indexProc, fail failFunc) machine {
	return &tabletMachine{Machine: m.Clone(), p: p, fail: fail}
}

// fingerprint adds only the range. The remaining state follows from the replica's rows and log.
func (m *tabletMachine) fingerprint(h *index.Hash) {
	h.Add(m.Range().Generation<<32 | m.Range().Since.Seq)
}

// Get implements tablet.Reader.
func (r rows) Get(key []byte) ([]byte, bool, error) {
	v, ok := r[string(key)]
	return []byte(v), ok, nil
}

// Payload implements tablet.Reader.
func (r rows) Payload(key []byte) ([]byte, bool, error) { return r.Get(key) }

// Scan implements tablet.Reader.
func (r rows) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	var keys []string
	for k := range r {
		if k >= string(from) && (to == nil || k < string(to)) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	for _, k := range keys {
		if !fn([]byte(k), []byte(r[k])) {
			break
		}
	}
	return nil
}

// inSpans returns the divided rows in a tablet's range.
func (r rows) inSpans(t *chain.Tablet) rows {
	out, spans := maps.Clone(r), tablet.DividedSpans(t.Start, t.End)
	maps.DeleteFunc(out, func(key, _ string) bool {
		return !slices.ContainsFunc(spans, func(s tablet.Span) bool { return key >= string(s.From) && key < string(s.To) })
	})
	return out
}

// trim deletes the divided rows from an owner key on. It does nothing if end is empty.
func (r rows) trim(end []byte) {
	if len(end) == 0 {
		return
	}
	for key := range r.inSpans(&chain.Tablet{Start: end}) {
		delete(r, key)
	}
}
