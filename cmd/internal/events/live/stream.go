package live

import (
	"context"
	"io"
	"time"

	"catena/cmd/internal/events/message"
	"catena/s3api"
	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

const (
	// checkInterval is how often a stream without events checks the rights of its listener.
	checkInterval = time.Second
	// lookupTimeout limits each lookup of a bucket's name or an object's metadata for an event.
	lookupTimeout = 5 * time.Second
)

// stream is the response to a listen call. It takes events from the listener's buffer in the hub, removes what the listener may not
// see, and encodes them. Only the goroutine of its connection uses it.
type stream struct {
	*Service
	ctx    context.Context
	permit *access.Permit
	req    *edge.Request
	scope  scope
	buffer *buffer
	// expires is when a presigned URL ends. It is zero for other requests.
	expires     time.Time
	ping, check *time.Ticker
	// names has the names of buckets by their ids, for events that came without one. The name is empty for the buckets of other
	// accounts.
	names map[objects.BucketID]string
	// isLast is set once the bucket is gone.
	isLast bool
}

// Next implements edge.Stream. A listener that has lost its right gets a clean end, so its next call returns the reason.
func (s *stream) Next() (frame []byte, err error) {
	for len(frame) == 0 && err == nil && !s.isLast {
		select {
		case <-s.ctx.Done():
			return nil, io.EOF
		case <-s.ping.C:
			return s.buffer.filter.pingFrame(), nil
		case <-s.check.C:
		case <-s.buffer.wake:
		}
		frame, err = s.nextEvents()
	}
	switch {
	case len(frame) > 0:
		return frame, nil
	case s.isLast, s.ctx.Err() != nil, isRefusal(err):
		return nil, io.EOF
	}
	return nil, s3api.BackendError(s.req, err)
}

// isRefusal reports whether the client has caused an error.
func isRefusal(err error) bool {
	return err != edge.ErrSlowReader && s3err.From(err).Status < 500
}

// nextEvents returns the lines of the events that wait, which may be none.
func (s *stream) nextEvents() (frame []byte, err error) {
	events, ok := s.cfg.Hub.take(s.buffer)
	if !ok {
		s.overflows.Inc()
		return nil, edge.ErrSlowReader
	}
	if !s.expires.IsZero() && time.Now().After(s.expires) {
		return nil, s3err.New(s3err.AccessDenied)
	}
	id, err := s.permit.AuthorizeListener(s.ctx, s.req.Bucket)
	if err != nil {
		return nil, err
	}
	// The deletes that have emptied the bucket may still be on their way, so only a check without events ends the stream.
	s.isLast = id != s.scope.Bucket && len(events) == 0
	site, views := s.cfg.Targets.Site(), map[string]view{"": {}}
	for _, queued := range events {
		e := queued.Event
		if e.Bucket == "" {
			if e.Bucket, err = s.nameOf(queued.BucketID); err != nil {
				return nil, err
			}
		}
		v, isDecided := views[e.Bucket]
		if !isDecided {
			if v, err = s.viewOf(e.Bucket); err != nil {
				return nil, err
			}
			views[e.Bucket] = v
		}
		if v.Listener == nil || e.Name.IsRead() && !v.seesRequests {
			continue
		}
		if queued.LacksObject {
			s.describeObject(&e)
		}
		v.redact(s.ctx, &e)
		frame = append(frame, `{"Records":[`...)
		frame = site.AppendListenRecord(frame, &e)
		frame = append(frame, "]}\n"...)
	}
	return frame, nil
}

// view is what a listener may see of a bucket's events. The zero value stands for nothing.
type view struct {
	*access.Listener
	seesRequests bool
}

func (s *stream) viewOf(bucket string) (view, error) {
	l, err := s.permit.Listener(s.ctx, bucket)
	switch {
	case s3err.Is(err, s3err.AccessDenied):
		return view{}, nil
	case err != nil:
		return view{}, err
	}
	return view{l, l.SeesRequests(s.ctx)}, nil
}

// redact removes what the listener may not see.
func (v view) redact(ctx context.Context, e *message.Event) {
	if !v.seesRequests {
		e.Principal, e.SourceIP, e.UserAgent, e.Endpoint = "", "", "", ""
	}
	if (e.ContentType != "" || len(e.Metadata) > 0) && !v.May(ctx, route.GetObject, e.Key) {
		e.ContentType, e.Metadata = "", nil
	}
}

// nameOf returns the name of a bucket of the listener's account, or "".
func (s *stream) nameOf(id objects.BucketID) (string, error) {
	if s.req.Bucket != "" {
		return s.req.Bucket, nil
	}
	if name, ok := s.names[id]; ok {
		return name, nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, lookupTimeout)
	defer cancel()
	for list := (objects.ListBuckets{Owner: s.scope.Account, Max: 1000}); ; {
		page, err := s.cfg.Backend.ListBuckets(ctx, list)
		if err != nil {
			return "", err
		}
		for _, b := range page.Buckets {
			s.names[b.ID] = b.Name
		}
		list.After = page.Next
		if list.After == "" {
			break
		}
	}
	name := s.names[id]
	s.names[id] = name // an unknown bucket never becomes the account's
	return name, nil
}

// describeObject adds the size, ETag and metadata to the event of a change of tags, lock or ACL, whose command has none. The event goes
// out without them if the object is gone or unreadable.
func (s *stream) describeObject(e *message.Event) {
	ctx, cancel := context.WithTimeout(s.ctx, lookupTimeout)
	defer cancel()
	if info, err := s.cfg.Backend.Head(ctx, e.Bucket, e.Key, e.VersionID); err == nil {
		setObject(e, &info)
	}
}

// Close implements edge.Stream.
func (s *stream) Close() error {
	s.ping.Stop()
	s.check.Stop()
	s.cfg.Hub.remove(s.buffer)
	s.poller.removeListener(s.scope)
	s.removeFromCount(s.scope.Account)
	return nil
}
