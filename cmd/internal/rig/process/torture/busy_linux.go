package torture

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
)

// burnersPerCore is the number of endless loops that compete with the daemons for each core.
const burnersPerCore = 4

// runBusy keeps all cores busy beside the normal load. No chain may change, and no request may fail.
func runBusy(ctx context.Context, cfg Config, _ int) (Result, error) {
	t := newTrial(cfg)
	err := t.withCluster(ctx, fiveHosts, func() error {
		if err := t.grow(ctx); err != nil {
			return err
		}
		before, err := t.cluster.Map()
		if err != nil {
			return err
		}
		l := t.newLoad(normalPause, true)
		if err := t.under(ctx, l, t.cluster.Gateways(), func() error { return burn(ctx, cfg.Length) }); err != nil {
			return err
		}
		after, err := t.cluster.Map()
		if err != nil {
			return err
		}
		if err := errors.Join(checkUnchanged(before, after), checkNoFailure(l.Verdict(), cfg.Length)); err != nil {
			return err
		}
		t.rounds++
		t.logf("no chain has changed in %s of full load", cfg.Length)
		return t.check(ctx, l)
	})
	return t.result(map[string]any{"busy_s": cfg.Length.Seconds()}), err
}

// burn runs the burners for the given time.
func burn(ctx context.Context, length time.Duration) error {
	var burners []*exec.Cmd
	defer func() {
		for _, cmd := range burners {
			_ = cmd.Process.Kill()
			_ = cmd.Wait() // reports the kill
		}
	}()
	for range burnersPerCore * runtime.NumCPU() {
		cmd := exec.Command("sh", "-c", "while :; do :; done")
		if err := cmd.Start(); err != nil {
			return err
		}
		burners = append(burners, cmd)
	}
	retry.Pause(ctx, length)
	return nil
}

// checkUnchanged compares epochs, so it also finds a member that was removed and has joined again.
func checkUnchanged(before, after *chain.Map) error {
	changed := 0
	for id, cfg := range before.Chains {
		if after.Chains[id].Epoch != cfg.Epoch {
			changed++
		}
	}
	if changed > 0 {
		return fmt.Errorf("torture: %d of %d chains have changed without a fault", changed, len(before.Chains))
	}
	return nil
}
