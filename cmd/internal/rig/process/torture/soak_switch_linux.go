package torture

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/s3api/objects"
)

// switchSites makes the standby the source, and switches back. No expiry may be pending, because it would send no event meanwhile.
func (s *soak) switchSites(ctx context.Context) error {
	a, b := s.cluster.Nodes, []*harness.Node{s.standby.Node}
	if err := s.switchUnderLoad(ctx, a, b, "--from-s3", "http://"+a[0].Gateway().Address); err != nil {
		return err
	}
	if err := s.switchUnderLoad(ctx, b, a, "--from", b[0].Gateway().Admin); err != nil {
		return err
	}
	_, err := a[0].Run(ctx, "replicate", "targets", "enable")
	return err
}

// switchUnderLoad switches while a person writes to both sites. The new source must then have all that any load has written.
func (s *soak) switchUnderLoad(ctx context.Context, from, to []*harness.Node, flags ...string) error {
	token, err := from[0].Run(ctx, "replicate", "token", "--switch")
	if err != nil {
		return err
	}
	if err := adoptAdmin(ctx, from); err != nil {
		return err
	}
	l := s.addLoad(codedWriter(time.Minute), load.Client{
		Mix: load.Mix{load.Add: 1}, Timeout: time.Minute,
		Size:  func(rng *rand.Rand) int64 { return rng.Int64N(100 << 10) },
		Pause: func(*rand.Rand, time.Duration) time.Duration { return lightPause },
	})
	old, source := s.personKey.at(from[0].Gateway()), s.personKey.at(to[0].Gateway())
	lctx, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	clients.Go(func() { l.Run(lctx, switchingSite{old}, switchingSite{source}) })
	retry.Pause(ctx, restPeriod)
	before, began := l.Verdict().Acked, time.Now()
	_, err = to[0].RunWith(ctx, []string{"CATENA_SOURCE_TOKEN=" + token}, append([]string{"replicate", "switch"}, flags...)...)
	took, after := time.Since(began), l.Verdict().Acked
	retry.Pause(ctx, restPeriod)
	stop()
	clients.Wait()
	if err != nil {
		return err
	}
	if v := l.Verdict(); before == 0 || v.Acked == after {
		return fmt.Errorf("torture: a site has accepted no write around the switch; last failure: %v", v.LastFailure)
	}
	err = old.Put(ctx, s.cluster.Buckets[0]+"/refused", nil)
	if load.StatusOf(err) != http.StatusConflict {
		return fmt.Errorf("torture: the old source %s is not read-only: %v", from[0].Name, err)
	}
	for _, l := range s.loads {
		if err := l.Check(ctx, source); err != nil {
			return fmt.Errorf("after the switch to %s: %w", to[0].Name, err)
		}
	}
	s.logf("switched to %s in %s, with %d acked; it has all objects", to[0].Name, took.Round(100*time.Millisecond), l.Verdict().Acked)
	return s.checkPeople(ctx)
}

// adoptAdmin reads the admin credentials of a site, which the first token for a switch replaces.
func adoptAdmin(ctx context.Context, site []*harness.Node) error {
	out, err := site[0].Run(ctx, "keys", "--json", site[0].Disks[0].Dir())
	if err != nil {
		return err
	}
	var printed map[string]string
	if err := json.Unmarshal([]byte(out), &printed); err != nil {
		return err
	}
	for _, n := range site {
		n.AccessKey, n.SecretKey = printed["access_key"], printed["secret_key"]
	}
	return nil
}

// switchingSite is a gateway that may be read-only. The load checks that a refused write never appears.
type switchingSite struct{ load.Gateway }

func (g switchingSite) Write(ctx context.Context, w load.Write) (*bool, error) {
	existed, err := g.Gateway.Write(ctx, w)
	if load.StatusOf(err) == http.StatusConflict {
		err = &objects.Error{Kind: objects.KindUnavailable, Op: "write", Cause: err}
	}
	return existed, err
}
