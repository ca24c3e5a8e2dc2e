package iam

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"catena/s3api/objects"
)

const (
	seqRecord = "seq"
	// reservationRecord begins with seqRecord, so that one scan reads both.
	reservationRecord = "seq/reservation"
	logPrefix         = "log/"
	logLength         = 1000

	// A lost request delays all refreshes, so it is resent early. The second one has time for a slow tablet.
	resendAfter = time.Second
	scanTimeout = 5 * time.Second
)

var errLogGap = errors.New("identity log has a gap")

// logEntry lists the changes of one transaction, in order.
type logEntry struct {
	Format int `json:"format"`
	// Nonce lets a gateway recognize its own entry if the reply to a commit is lost.
	Nonce   string   `json:"nonce"`
	Changes []change `json:"changes"`
}

// change is the new value of a record. An empty value deletes it.
type change struct {
	Name  string          `json:"name"`
	Value json.RawMessage `json:"value,omitempty"`
}

func logName(seq uint64) string { return fmt.Sprintf("%s%020d", logPrefix, seq) }

// seqAt returns the record that holds a sequence number. It is absent at 0.
func seqAt(seq uint64) objects.Record {
	if seq == 0 {
		return objects.Record{Name: seqRecord}
	}
	return objects.Record{Name: seqRecord, Value: strconv.AppendUint(nil, seq, 10)}
}

// scan calls f for each record that has the prefix and a name greater than after.
func (d *Directory) scan(ctx context.Context, prefix, after string, f func(objects.Record) error) error {
	for {
		page, more, err := d.readPage(ctx, prefix, after)
		if err != nil {
			return err
		}
		for _, r := range page {
			if err := f(r); err != nil {
				return err
			}
			after = r.Name
		}
		if !more {
			return nil
		}
	}
}

// readPage reads one page of a scan. It resends an unanswered request once.
func (d *Directory) readPage(ctx context.Context, prefix, after string) (page []objects.Record, more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	resendAt := time.Now().Add(resendAfter)
	first, cancelFirst := context.WithDeadline(ctx, resendAt)
	defer cancelFirst()
	page, more, err = d.cfg.Records.ScanRecords(first, prefix, after)
	if err == nil || ctx.Err() != nil || time.Now().Before(resendAt) {
		return page, more, err
	}
	return d.cfg.Records.ScanRecords(ctx, prefix, after)
}

// readHead returns the newest sequence number, and the reservation if there is one.
func (d *Directory) readHead(ctx context.Context) (seq uint64, reservation string, err error) {
	err = d.scan(ctx, seqRecord, "", func(r objects.Record) (err error) {
		switch r.Name {
		case seqRecord:
			seq, err = strconv.ParseUint(string(r.Value), 10, 64)
		case reservationRecord:
			reservation = string(r.Value)
		}
		return err
	})
	return seq, reservation, err
}

// replay applies all log entries after seq and returns the number of the last one.
func (d *Directory) replay(ctx context.Context, seq uint64, apply func(objects.Record)) (uint64, error) {
	err := d.scan(ctx, logPrefix, logName(seq), func(r objects.Record) error {
		var entry logEntry
		if r.Name != logName(seq+1) || json.Unmarshal(r.Value, &entry) != nil || entry.Format != formatVersion {
			return errLogGap
		}
		for _, c := range entry.Changes {
			apply(objects.Record{Name: c.Name, Value: c.Value})
		}
		seq++
		return nil
	})
	return seq, err
}

// catchUp returns a snapshot that is at least as new as the sequence number head.
func (d *Directory) catchUp(ctx context.Context, s *Snapshot, head uint64) (*Snapshot, error) {
	if s.damaged > 0 && s.loadedWith != d.keys.Load() {
		return d.load(ctx, head)
	}
	if head == s.seq {
		return s, nil
	}
	// The number decreases if the cluster is restored from a backup.
	if s.seq == 0 || head < s.seq {
		return d.load(ctx, head)
	}
	next := s.clone()
	seq, err := d.replay(ctx, s.seq, next.apply)
	if errors.Is(err, errLogGap) || err == nil && seq < head {
		return d.load(ctx, head)
	}
	next.seq = seq
	return next, err
}

// load reads all records. The scan is not atomic, so load replays the log from head before it builds
// the indexes.
func (d *Directory) load(ctx context.Context, head uint64) (*Snapshot, error) {
	values := map[string][]byte{}
	for kind := range kinds {
		err := d.scan(ctx, string(kind)+"/", "", func(r objects.Record) error {
			values[r.Name] = r.Value
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	seq, err := d.replay(ctx, head, func(r objects.Record) { values[r.Name] = r.Value })
	if err != nil {
		return nil, err
	}
	s := newSnapshot(d)
	s.seq = seq
	for name, value := range values {
		s.apply(objects.Record{Name: name, Value: value})
	}
	s.replaceLostGeneration()
	return s, nil
}
