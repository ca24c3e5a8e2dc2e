package notify

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/rules"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
	"catena/s3api/cluster"
)

// This file has the operator's actions on targets: list, add, change, test and remove. A target's form is the layout of its messages,
// Amazon's or MinIO's. Its feeds are the subscriptions of buckets to it.

const testTimeout = 10 * time.Second

// Outcome is what Add has done.
type Outcome string

// The outcomes.
const (
	Created   Outcome = "created"
	Changed   Outcome = "changed"
	Unchanged Outcome = "unchanged"
)

// Info describes a target without its secrets.
type Info struct {
	target.Target
	ARN, Address    string
	AccountNames    []string
	FromEnvironment bool
	// Problem is why nothing can be sent to the target, whether or not it is reachable.
	Problem string
	// Outcome is set only by Add.
	Outcome Outcome
}

func (s *Service) infoOf(d definition) Info {
	account := s.firstAccount
	if len(d.Accounts) == 1 && d.Accounts[0] != target.AllAccounts {
		account = d.Accounts[0]
	}
	return Info{
		Target: d.Redacted(), ARN: d.ARN(s.siteIn(d.Form).Region, account), Address: d.Address(),
		FromEnvironment: d.isFromEnvironment, Problem: d.problem,
	}
}

// Targets returns the targets that this gateway knows, sorted by ID.
func (s *Service) Targets(ctx context.Context) ([]Info, error) {
	set, err := s.senders.get(ctx, 0)
	if err != nil {
		return nil, err
	}
	infos, unnamed := make([]Info, len(set)), make([]*Info, len(set))
	for i, snd := range set.sorted() {
		infos[i], unnamed[i] = s.infoOf(snd.definition), &infos[i]
	}
	s.nameAccounts(ctx, unnamed...)
	return infos, nil
}

// AddOptions are the options of Add.
type AddOptions struct {
	// Replace allows the change of an existing target. Its rules and its backlog stay.
	Replace bool
	// SkipTest stores a target that cannot be reached now.
	SkipTest bool
	// Force allows a change that takes the target away from some accounts. Their rules and waiting events are then removed.
	Force bool
	// DryRun only returns what would happen, and connects to nothing.
	DryRun bool
}

// Add validates a target, connects to it, and stores it. Adding the same target again is no error. If given has no form, the target
// keeps the form that its consumers have received so far.
func (s *Service) Add(ctx context.Context, given target.Target, opt AddOptions) (Info, error) {
	t, err := given.Normalize()
	if err != nil {
		return Info{}, err
	}
	if !s.cfg.Allowed() {
		return Info{}, registry.ErrNeedsUpgrade
	}
	if t.Accounts, err = s.resolveAccounts(ctx, t.Accounts); err != nil {
		return Info{}, err
	}
	set, err := s.senders.get(ctx, 0)
	if err != nil {
		return Info{}, err
	}
	if given.Form == "" {
		if t.Form, err = s.formInUse(ctx, t.ID(), set[t.ID()]); err != nil {
			return Info{}, err
		}
	}
	outcome, err := planAdd(set, t, opt)
	if err != nil {
		return Info{}, err
	}
	if outcome != Unchanged {
		if err := s.add(ctx, t, set[t.ID()], opt); err != nil {
			return Info{}, err
		}
	}
	info := s.infoOf(definition{Target: t})
	info.Outcome = outcome
	s.nameAccounts(ctx, &info)
	return info, nil
}

// formInUse returns the form that a target's consumers have received: that of old, which may be nil, or else the one in its feeds. The
// default is Amazon's.
func (s *Service) formInUse(ctx context.Context, id target.ID, old *sender) (target.Form, error) {
	if old != nil && old.Form != "" {
		return old.Form, nil
	}
	feeds, err := s.feedsOf(ctx, id)
	if err != nil {
		return "", fmt.Errorf("find the form of earlier messages, because the target has none: %w", err)
	}
	for i := range feeds {
		if form := rules.FormOf(&feeds[i].Subscriber); form != "" && !isDrained(&feeds[i]) {
			return form, nil
		}
	}
	return target.Amazon, nil
}

// planAdd returns what adding a target would do, or why it is refused.
func planAdd(set senderSet, t target.Target, opt AddOptions) (Outcome, error) {
	for _, snd := range set {
		if snd.Name == t.Name && snd.Kind != t.Kind && snd.Form == target.Amazon && t.Form == target.Amazon { // they would share an ARN
			return "", fmt.Errorf("%w, of another kind: %s", ErrExists, snd.ID())
		}
	}
	switch old := set[t.ID()]; {
	case old == nil:
		return Created, t.CheckNew()
	case old.problem == "" && old.Equal(t):
		return Unchanged, nil
	case old.isFromEnvironment:
		return "", fmt.Errorf("%w: %s", ErrFromEnvironment, t.ID())
	case !opt.Replace:
		return "", fmt.Errorf("%w: %s", ErrExists, t.ID())
	}
	return Changed, nil
}

// add stores a target in place of old, which may be nil.
func (s *Service) add(ctx context.Context, t target.Target, old *sender, opt AddOptions) (err error) {
	// Reading the feeds needs every tablet, and a new address or password must work without that. So they are read only if they may
	// have to change.
	var feeds []cluster.FeedBacklog
	if old != nil && (old.Form != t.Form || !slices.Equal(old.Accounts, t.Accounts) || old.Number(target.MaxBacklog) != t.Number(target.MaxBacklog)) {
		if feeds, err = s.feedsOf(ctx, t.ID()); err != nil {
			return err
		}
	}
	lockedOut := slices.DeleteFunc(slices.Clone(feeds), func(b cluster.FeedBacklog) bool { return s.maySend(b.Owner, t) })
	if use := useOf(lockedOut); !use.isEmpty() && !opt.Force {
		return &InUseError{use}
	}
	if opt.DryRun {
		return nil
	}
	if !opt.SkipTest {
		if err := s.runTest(ctx, t, func(ctx context.Context, to sink.Sink) error { return to.Check(ctx) }); err != nil {
			return err
		}
	}
	if err := s.store(ctx, t, opt.Replace); err != nil {
		return err
	}
	if err := s.unsubscribe(ctx, lockedOut, opt.Force); err != nil {
		return err
	}
	return s.copySettings(ctx, feeds, t)
}

func (s *Service) store(ctx context.Context, t target.Target, mayReplace bool) error {
	return s.update(ctx, t.ID(), func(e *registry.Entry) (*registry.Entry, error) {
		t.Created = time.Now().UTC().Truncate(time.Second)
		if e != nil {
			old := decodeEntry(e)
			if !mayReplace && !old.Equal(t) {
				return nil, fmt.Errorf("%w: %s", ErrExists, t.ID())
			}
			t.Created = cmp.Or(old.Created, t.Created)
		}
		return encodeEntry(t)
	})
}

// update changes the record of a target, and lets this gateway see the result at once.
func (s *Service) update(ctx context.Context, id target.ID, change func(*registry.Entry) (*registry.Entry, error)) error {
	if err := s.cfg.Registry.Update(ctx, namespace, string(id), change); err != nil {
		return err
	}
	_, _ = s.senders.get(ctx, 0) // the change is stored, and Run repeats a failed load
	return nil
}

// Test connects to a target from this gateway. It also sends a test message, unless the target has MinIO's form, whose consumers know none.
func (s *Service) Test(ctx context.Context, name string) error {
	set, err := s.senders.get(ctx, 0)
	if err != nil {
		return err
	}
	id, err := findID(name, slices.Collect(maps.Keys(set)))
	if errors.Is(err, ErrNotFound) {
		if missing, _, findErr := s.find(ctx, name); findErr == nil {
			return fmt.Errorf("%w: %s", ErrMissing, missing)
		}
	}
	if err != nil {
		return err
	}
	snd := set[id]
	if snd.problem != "" {
		return &UnreachableError{Target: id, Reason: snd.problem}
	}
	return s.runTest(ctx, snd.Target, func(ctx context.Context, to sink.Sink) error {
		if snd.Form == target.MinIO {
			return to.Check(ctx)
		}
		return s.sendTest(ctx, to, "")
	})
}

func (s *Service) sendTest(ctx context.Context, to sink.Sink, bucket string) error {
	return errors.Join(to.Send(ctx, []sink.Message{s.cfg.Site.Test(bucket, rand.Text(), time.Now())})...)
}

// runTest calls test with a connection of its own, so that it does not wait behind a backlog. The error is an *UnreachableError.
func (s *Service) runTest(ctx context.Context, t target.Target, test func(context.Context, sink.Sink) error) error {
	if t.Kind == target.Queue && s.cfg.Openers[t.Kind] == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	to, err := s.open(t)
	if err == nil {
		defer to.Close()
		err = test(ctx, to)
	}
	if err != nil {
		return &UnreachableError{Target: t.ID(), Reason: describe(t, err)}
	}
	return nil
}

// Remove removes a target, its rules and its backlog, and returns what it has removed. If there are rules or events, it needs force.
// It also removes the rules for a target that no longer exists. The record goes last, so that an interrupted call can be repeated.
func (s *Service) Remove(ctx context.Context, name string, force bool) (Use, error) {
	id, feeds, err := s.find(ctx, name)
	if err != nil {
		return Use{}, err
	}
	if snd := s.senders.peek()[id]; snd != nil && snd.isFromEnvironment {
		return Use{}, fmt.Errorf("%w: %s", ErrFromEnvironment, id)
	}
	use := useOf(feeds)
	if !use.isEmpty() && !force {
		return use, &InUseError{use}
	}
	defer s.refreshReport(ctx)
	if err := s.unsubscribe(ctx, feeds, force); err != nil {
		return use, err
	}
	return use, s.update(ctx, id, func(*registry.Entry) (*registry.Entry, error) { return nil, nil })
}
