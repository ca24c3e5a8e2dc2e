package live

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/target"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// The events of buckets, which only listeners get. MinIO's names have the asterisk.
const (
	bucketCreated message.Name = "s3:BucketCreated:*"
	bucketRemoved message.Name = "s3:BucketRemoved:*"
)

const (
	maxKeyFilter = 1024
	// defaultPing keeps proxies from closing the stream of a client that asks for no pings.
	defaultPing = 10 * time.Second
	maxPing     = time.Hour
)

// filter has the parameters of a listen call.
type filter struct {
	names []message.Name
	keys  tablet.Filter
	ping  time.Duration
	// wantsPingRecord selects a line without records as the ping. Other clients expect a space.
	wantsPingRecord bool
}

func parseFilter(q route.Query) (*filter, error) {
	f := &filter{ping: defaultPing}
	all := slices.Concat(message.Writes, message.Reads, []message.Name{bucketCreated, bucketRemoved})
	for _, p := range q {
		if p.Name != "events" {
			continue
		}
		if !message.IsKnown(p.Value) {
			return nil, s3err.InvalidArg("events", fmt.Sprintf("%.100q", p.Value), "A specified event is not supported for notifications.")
		}
		for _, name := range all {
			if message.Matches(p.Value, name, target.MinIO) && !slices.Contains(f.names, name) {
				f.names = append(f.names, name)
			}
		}
	}
	f.keys = tablet.Filter{Kinds: tablet.AllChanges, Prefix: q.Get("prefix"), Suffix: q.Get("suffix"), HasWildcards: true}
	if q.Count("suffix") > 1 || len(f.keys.Prefix) > maxKeyFilter || len(f.keys.Suffix) > maxKeyFilter {
		return nil, s3err.NewMessage(s3err.InvalidArgument, "A listener can have one prefix and one suffix, of up to 1024 bytes each.")
	}
	if text := q.Get("ping"); text != "" {
		seconds, err := strconv.ParseUint(text, 10, 31)
		if err != nil || seconds == 0 {
			return nil, s3err.NewMessage(s3err.InvalidArgument, "The parameter ping must be a number of seconds, 1 or more.")
		}
		f.ping, f.wantsPingRecord = min(time.Duration(seconds)*time.Second, maxPing), true
	}
	return f, nil
}

func (f *filter) matches(e *event) bool {
	return slices.Contains(f.names, e.Name) && f.keys.Matches(tablet.ChangePut, e.Key)
}

func (f *filter) hasReads() bool {
	return slices.ContainsFunc(f.names, func(n message.Name) bool { return slices.Contains(message.Reads, n) })
}

func (f *filter) pingFrame() []byte {
	if f.wantsPingRecord {
		return []byte(`{"Records":null}` + "\n")
	}
	return []byte(" ")
}
