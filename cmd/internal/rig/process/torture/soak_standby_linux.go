package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/copies"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// catchUpWithin is how long a healthy cluster without clients may take to work off a backlog.
const catchUpWithin = 5 * time.Minute

// standby is a site of one server, in the network of its source.
type standby struct {
	*harness.Node
	source *harness.Cluster
	// reader is the source's first admin credentials, which keep working at both sites.
	reader accessKey
}

func startStandby(ctx context.Context, source *harness.Cluster, env []string) (standby, error) {
	n, err := source.AddNode(ctx, harness.Spec{Command: harness.RoleServer})
	if err != nil {
		return standby{}, err
	}
	source.Retire(n)
	n.Alone, n.AccessKey, n.SecretKey = true, "standby-test", "standby-test-secret"
	n.Env = env
	from := source.Nodes[0]
	s := standby{Node: n, source: source, reader: accessKey{from.AccessKey, from.SecretKey}}
	if err := s.startAndWait(ctx); err != nil {
		return standby{}, err
	}
	token, err := from.Run(ctx, "replicate", "token")
	if err != nil {
		return standby{}, err
	}
	_, err = n.RunWith(ctx, []string{"CATENA_SOURCE_TOKEN=" + token},
		"replicate", "pair", "--from", from.Gateway().Admin, "--to", "http://"+n.Gateway().Address)
	return s, err
}

func (s standby) startAndWait(ctx context.Context) error {
	if err := s.Start(); err != nil {
		return err
	}
	return s.WaitReady(ctx)
}

// withPowerCut is an extraFault that restarts the standby after a third of the round.
func (s standby) withPowerCut(ctx context.Context, during func() error) error {
	done := make(chan error, 1)
	go func() { done <- during() }()
	retry.Pause(ctx, pairLength/3)
	err := s.CutPower(ctx)
	if err == nil {
		err = s.startAndWait(ctx)
	}
	return errors.Join(err, <-done)
}

// withCutLink is an extraFault in which the standby drops all packets of its source.
func (s standby) withCutLink(ctx context.Context, during func() error) error {
	var drops []harness.Drop
	for _, n := range s.source.Nodes {
		drops = append(drops, harness.Drop{From: n.Host})
	}
	s.source.Logf("cut the link to the standby")
	if err := s.SetDrops(ctx, drops); err != nil {
		return err
	}
	if err := during(); err != nil {
		return err
	}
	packets, err := s.Dropped(ctx)
	if err == nil && packets == 0 {
		err = fmt.Errorf("%w: the standby has dropped no packet", harness.ErrNotFired)
	}
	s.source.Logf("restore the link after %d dropped packets", packets)
	return errors.Join(err, s.SetDrops(ctx, nil))
}

// awaitClaim waits until the standby reports that it has all that was written before the call.
func (s standby) awaitClaim(ctx context.Context) error {
	began := time.Now()
	return s.source.Poll(ctx, "the standby is complete", catchUpWithin, func(ctx context.Context) error {
		site, err := adminapi.OpSite.Call(ctx, s.Admin(), adminapi.SiteRequest{})
		if err == nil && (site.Standby == nil || !site.Standby.CompleteUpTo.After(began)) {
			err = fmt.Errorf("its state is %+v", site.Standby)
		}
		return err
	})
}

var errSourceChanged = errors.New("torture: the source has changed during the comparison")

// compare returns the number of facts, or an error unless both sites have the same. No client may write. Lifecycle rules may still
// remove versions, in which case it begins again.
func (s standby) compare(ctx context.Context) (int, error) {
	began := time.Now()
	for {
		facts, err := s.compareOnce(ctx)
		hasExpired := errors.Is(err, errSourceChanged) || load.StatusOf(err) == http.StatusNotFound
		if !hasExpired || time.Since(began) > catchUpWithin {
			return facts, err
		}
		s.source.Logf("compare again: %v", err)
	}
}

func (s standby) compareOnce(ctx context.Context) (int, error) {
	source := copies.Reader{Gateway: s.source.Gateways()[0], Scope: copies.Site}
	target := copies.Reader{Gateway: s.reader.at(s.Gateway()), Scope: copies.Site}
	want, err := source.All(ctx)
	if err != nil {
		return 0, err
	}
	if err := s.awaitClaim(ctx); err != nil {
		return 0, err
	}
	got, err := target.All(ctx)
	if err != nil {
		return 0, err
	}
	difference := want.Diff(got)
	if difference == nil {
		return len(want), nil
	}
	now, err := source.All(ctx)
	if err != nil {
		return 0, err
	}
	if !maps.Equal(want, now) {
		return 0, fmt.Errorf("%w: %w", errSourceChanged, difference)
	}
	return 0, fmt.Errorf("%w: %w", load.ErrContradiction, difference)
}
