package notify

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/rules"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
	"catena/s3api/cluster"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// This file reads and changes the notification rules of a bucket. They are stored in the bucket's subscribers, one for each target.

func (s *Service) subscribers(ctx context.Context, bucket string) (subs []tablet.Subscriber, _ error) {
	feeds, err := s.cfg.Store.Subscribers(ctx, bucket)
	for _, f := range feeds {
		subs = append(subs, f.Subscriber)
	}
	return subs, err
}

// Rules implements s3api.Notifications. The rules that it returns apply to every write that begins afterwards.
func (s *Service) Rules(ctx context.Context, bucket string) (s3xml.Notification, error) {
	subs, err := s.subscribers(ctx, bucket)
	return rules.Document(subs), err
}

// PutRules implements s3api.Notifications.
func (s *Service) PutRules(ctx context.Context, b objects.Bucket, n s3xml.Notification, skipTest bool) error {
	change, err := s.newChange(ctx, b)
	if err != nil {
		return err
	}
	change.Document = n
	if !skipTest && s.cfg.Allowed() {
		if err := s.testAdded(ctx, b.Name, change); err != nil {
			return err
		}
	}
	return s.changeRules(ctx, b, change, func(doc *s3xml.Notification) error { *doc = n; return nil })
}

// EditRules atomically changes the rules of a bucket with edit, which may run several times. It validates like PutRules, but sends
// no test message, and accepts rules that send one event to several targets.
func (s *Service) EditRules(ctx context.Context, bucket string, edit func(*s3xml.Notification) error) error {
	b, err := s.cfg.Store.Bucket(ctx, bucket)
	if err != nil {
		return err
	}
	change, err := s.newChange(ctx, b)
	if err != nil {
		return err
	}
	change.AllowsFanOut = true
	err = s.changeRules(ctx, b, change, edit)
	if objects.KindOf(err) == objects.KindNeedsUpgrade {
		return registry.ErrNeedsUpgrade
	}
	return err
}

// newChange returns a change with the targets to which the bucket may send. The caller sets its Document.
func (s *Service) newChange(ctx context.Context, b objects.Bucket) (rules.Change, error) {
	set, err := s.senders.get(ctx, 0)
	change := rules.Change{Nonce: rand.Uint64()>>12 | 1}
	for _, snd := range set {
		if snd.problem == "" && s.maySend(b.Owner, snd.Target) {
			change.Targets = append(change.Targets, snd.Target)
		}
	}
	return change, err
}

func (s *Service) changeRules(ctx context.Context, b objects.Bucket, change rules.Change, edit func(*s3xml.Notification) error) error {
	defer s.backlogs.invalidate()
	var subs []tablet.Subscriber
	err := s.cfg.Store.ChangeSubscribers(ctx, b.Name, func(old []tablet.Subscriber) (_ []tablet.Subscriber, err error) {
		change.Document = rules.Document(old)
		if err := edit(&change.Document); err != nil {
			return nil, err
		}
		if len(change.Document.Rules) > 0 && !s.cfg.Allowed() {
			return nil, &objects.Error{Kind: objects.KindNeedsUpgrade, Op: "put notification rules", Bucket: b.Name}
		}
		subs, _, err = change.Apply(old)
		return slices.Clone(subs), err
	})
	switch {
	case errors.Is(err, cluster.ErrSubscribers):
		return s3err.NewMessage(s3err.InvalidArgument, fmt.Sprintf("The rules are too large, or name too many targets. A bucket can have %d targets, "+
			"including those of replication and those that still get the backlog of a removed rule, with %d KiB of rules.",
			tablet.MaxSubscribers, tablet.MaxSubscriberBytes>>10))
	case err != nil:
		return err
	}
	s.reads.set(b.Name, b.Owner, subs)
	return nil
}

// testAdded validates a change, and sends Amazon's test message to each target that gets its first rule in this bucket. It skips
// targets with MinIO's message form, whose consumers know no such message. A target that already has rules is not tested, so that they
// can be changed while it is down.
func (s *Service) testAdded(ctx context.Context, bucket string, change rules.Change) error {
	old, err := s.subscribers(ctx, bucket)
	if err != nil {
		return err
	}
	_, added, err := change.Apply(old)
	if err != nil {
		return err
	}
	var tests errgroup.Group
	for _, t := range added {
		if t.Form == target.Amazon {
			tests.Go(func() error { return s.testForRule(ctx, bucket, t) })
		}
	}
	return tests.Wait()
}

// testForRule sends the test message. It only logs the reason of a failure, because that may contain the target's address, which only
// operators may see.
func (s *Service) testForRule(ctx context.Context, bucket string, t target.Target) error {
	err := s.runTest(ctx, t, func(ctx context.Context, to sink.Sink) error {
		if err := s.sendTest(ctx, to, bucket); !sink.IsRefused(err) { // many receivers understand only real events
			return err
		}
		return nil
	})
	if err == nil {
		return nil
	}
	s.log.Warn("refused notification rules because a target failed its test", "bucket", bucket, "target", t.ID(), "err", err)
	return s3err.InvalidArg("Destination", t.Name, "Unable to validate the following destination configurations: the target "+t.Name+
		" did not accept the test message. An operator sees the reason with `catena events test`. The header x-amz-skip-destination-validation skips the test.")
}
