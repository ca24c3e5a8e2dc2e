package clustersim

import (
	"context"
	"errors"
	"net"
	"time"

	"catena/chain/lifecycle"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/rig/deliveries"
	"catena/s3api/objects"
	"catena/s3api/s3xml"
)

// startEvents lets a gateway deliver to Config.Receiver, if there is one.
func (p *Process) startEvents() error {
	if p.c.cfg.Receiver == nil || p.Backend == nil {
		return nil
	}
	open := func(target.Target) (sink.Sink, error) { return receiverSink{p}, nil }
	return p.StartEvents(notify.Config{
		Openers: map[target.Kind]sink.Opener{target.Webhook: open}, Environment: deliveries.Targets("http://unused.invalid"),
	})
}

// receiverSink takes the place of a webhook. A partition does not affect it, so a gateway that is cut off goes on sending.
type receiverSink struct{ p *Process }

func (receiverSink) Check(context.Context) error { return nil }
func (receiverSink) Close() error                { return nil }

func (s receiverSink) Send(ctx context.Context, batch []sink.Message) (results []error) {
	ctx, cancel := s.p.bound(ctx)
	defer cancel()
	for _, m := range batch {
		err := errStopped
		if s.p.Alive() {
			err = s.p.c.cfg.Receiver.Receive(ctx, m.Body)
		}
		if errors.Is(err, deliveries.ErrAway) {
			err = &net.OpError{Op: "dial", Net: "tcp", Err: err}
		}
		results = append(results, err)
	}
	return results
}

// runDeliveries runs a client of the load against the process, until ctx or the process ends.
func (p *Process) runDeliveries(ctx context.Context, l *deliveries.Load) {
	ctx, cancel := p.bound(ctx)
	defer cancel()
	l.Run(ctx, deliveryStore{p})
}

// deliveryStore implements deliveries.Store with the Backend of a process.
type deliveryStore struct{ p *Process }

func (s deliveryStore) CreateBucket(ctx context.Context, bucket string, withLock bool) error {
	if withLock {
		return versionStore(s).CreateBucket(ctx, bucket, true)
	}
	return (&Load{bucket: bucket}).Prepare(ctx, s.p)
}

func (s deliveryStore) SetRules(ctx context.Context, bucket string, n s3xml.Notification) error {
	rule := lifecycle.Rule{ID: "expiring", Enabled: true, Filter: lifecycle.Filter{Prefix: new(deliveries.ExpiringPrefix)}, Days: 1}
	value := lifecycle.Encode(&lifecycle.Config{Rules: []lifecycle.Rule{rule}})
	if err := s.p.Backend.PutSetting(ctx, objects.PutSetting{Bucket: bucket, Name: lifecycle.SettingName, Value: value}); err != nil {
		return err
	}
	return s.p.Events.EditRules(ctx, bucket, func(old *s3xml.Notification) error { *old = n; return nil })
}

func (s deliveryStore) Write(ctx context.Context, p deliveries.Path, w deliveries.Write, body []byte) (string, error) {
	ctx, cancel := s.p.bound(ctx)
	defer cancel()
	update := objects.Update{Bucket: p.Bucket, Key: p.Key, Version: w.ID, Bypass: true}
	switch w.Name {
	case message.Put:
		return versionStore(s).Put(ctx, p.Bucket, p.Key, body, objects.Lock{})
	case message.Copy:
		return s.copy(ctx, p, w.Source)
	case message.CompleteMultipartUpload:
		return s.upload(ctx, p, body)
	case message.Delete, message.DeleteMarkerCreated:
		return versionStore(s).Delete(ctx, objects.Delete{Bucket: p.Bucket, Key: p.Key, Version: w.ID, Bypass: true})
	case message.TaggingPut:
		update.SetTags, update.Tags = true, []objects.Tag{{Key: "a", Value: "b"}}
	case message.TaggingDelete:
		update.SetTags = true
	case message.RetentionPut:
		update.Retention = &objects.Retention{Mode: objects.Governance, Until: time.Unix(w.Until, 0)}
	case message.LegalHoldPut:
		if update.Hold = objects.HoldOff; w.IsHeld {
			update.Hold = objects.HoldOn
		}
	}
	return "", versionStore(s).Update(ctx, update)
}

// copy restores a version as `catena bucket restore` does. Without one, it copies deliveries.SourceKey.
func (s deliveryStore) copy(ctx context.Context, p deliveries.Path, version string) (string, error) {
	if version == "" {
		info, err := s.p.Backend.Copy(ctx, objects.Copy{SourceBucket: deliveries.PlainBucket, SourceKey: deliveries.SourceKey, Bucket: p.Bucket, Key: p.Key})
		return info.VersionID, s.p.result(err)
	}
	if err := s.p.Backend.Revive(ctx, objects.Revive{Bucket: p.Bucket, Key: p.Key, Version: version}); err != nil {
		return "", s.p.result(err)
	}
	info, err := s.p.Backend.Head(ctx, p.Bucket, p.Key, "")
	if err != nil { // the ledger needs the id
		err = &objects.Error{Kind: objects.KindUnknown, Op: "revive", Cause: err}
	}
	return info.VersionID, s.p.result(err)
}

func (s deliveryStore) upload(ctx context.Context, p deliveries.Path, body []byte) (string, error) {
	upload, err := s.p.Backend.CreateUpload(ctx, objects.CreateUpload{Bucket: p.Bucket, Key: p.Key})
	var part objects.Part
	if err == nil {
		part, err = s.p.Backend.PutPart(ctx, objects.PutPart{Bucket: p.Bucket, Key: p.Key, UploadID: upload.ID, Number: 1}, newPart(body, upload))
	}
	if err = s.p.result(err); objects.KindOf(err) == objects.KindUnknown { // the object does not exist in either case
		err = &objects.Error{Kind: objects.KindUnavailable, Op: "upload", Cause: err}
	}
	if err != nil {
		return "", err
	}
	parts := []objects.CompletePart{{Number: 1, ETag: part.ETag}}
	info, err := s.p.Backend.Complete(ctx, objects.Complete{Bucket: p.Bucket, Key: p.Key, UploadID: upload.ID, Parts: parts, Size: -1})
	return info.VersionID, s.p.result(err)
}

func (s deliveryStore) ListVersions(ctx context.Context, l objects.ListVersions) (objects.VersionPage, error) {
	return versionStore(s).ListVersions(ctx, l)
}

func (s deliveryStore) Attributes(ctx context.Context, p deliveries.Path, id string) (deliveries.Attributes, error) {
	info, err := s.p.Backend.Head(ctx, p.Bucket, p.Key, id)
	lock := info.Meta.Lock
	a := deliveries.Attributes{Tags: len(info.Meta.Tags), IsHeld: lock.Hold == objects.HoldOn}
	if lock.Retention.Mode != objects.NoRetention {
		a.Until = lock.Retention.Until.Unix()
	}
	return a, s.p.readResult(ctx, err)
}

func (s deliveryStore) Backlog(ctx context.Context) (deliveries.Backlog, error) {
	feeds, err := s.p.Backend.Backlogs(ctx, "")
	b := deliveries.Backlog{Dropped: map[string]int{}}
	for _, f := range feeds {
		if f.Subscriber.IsReplica {
			continue
		}
		b.Waiting += int(f.Rows + f.Aside)
		b.Dropped[target.ID(f.Subscriber.Name).Name()] += int(f.Dropped)
	}
	return b, err
}
