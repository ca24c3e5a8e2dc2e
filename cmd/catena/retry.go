package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/admin"
)

// This file implements --wait for `catena status` and `catena token create`. Unlike a waiter, it also waits for a
// server that is not running yet.

// retry is like call, but repeats the request until it succeeds or the limit has passed. The server may still be
// starting. With a limit of 0, it makes one attempt.
func (f *adminFlags) retry(ctx context.Context, limit time.Duration, request func(context.Context, admin.Client) error) error {
	end, progress := time.Now().Add(limit), newProgress(f.env)
	defer progress.clear()
	for {
		err := f.call(ctx, request)
		if _, isUsage := errors.AsType[*usageError](err); err == nil || isUsage || limit <= 0 || ctx.Err() != nil {
			return err
		}
		if u, ok := errors.AsType[unhealthyError](err); ok {
			err = u // the request has succeeded
		}
		if time.Now().After(end) {
			return fmt.Errorf("gave up after %s: %w", limit, err)
		}
		progress.show("waiting: " + firstLine(err))
		time.Sleep(pollEvery)
	}
}

// unhealthyError describes why a cluster is not healthy.
type unhealthyError string

func (e unhealthyError) Error() string { return string(e) }

// awaitHealth waits until checkAwaited passes twice in a row with the same map. A single response may predate the masters'
// detection of a restart. With a limit of 0, it returns nil immediately.
func (f *adminFlags) awaitHealth(ctx context.Context, limit time.Duration, ignoreDamage bool) error {
	if limit <= 0 {
		return nil
	}
	var healthyAt uint64 // the map version of the previous response, if that was healthy
	return f.retry(ctx, limit, func(ctx context.Context, cl admin.Client) error {
		previous := healthyAt
		healthyAt = 0
		st, err := cl.Status(ctx)
		if err := cmp.Or(err, checkAwaited(st, ignoreDamage)); err != nil {
			return err
		}
		if healthyAt = st.MapVersion; healthyAt != previous {
			return unhealthyError("the chains are still changing")
		}
		return nil
	})
}

// checkAwaited returns an unhealthyError while `catena status --wait` must wait.
func checkAwaited(st admin.Status, ignoreDamage bool) error {
	if err := checkMembers(st); err != nil {
		if worst := worstCondition(st); worst != "" {
			return unhealthyError(worst + "; " + err.Error())
		}
		return err
	}
	if links := brokenLinks(st); len(links) > 0 {
		return unhealthyError(links[0])
	}
	if i := slices.IndexFunc(st.Nodes, func(n admin.Node) bool { return n.MasterDiskFull }); i >= 0 {
		return unhealthyError("the disk of the master on host " + st.Nodes[i].Host + " is full")
	}
	if st.Full > 0 { // a server whose disks are all full does not start again
		return unhealthyError(fmt.Sprintf("%d of %d chains refuse new objects, because disks are full", st.Full, withoutPositions(st).Chains))
	}
	if ignoreDamage {
		return nil
	}
	if err := checkDamage(st); err != nil {
		return unhealthyError(err.Error() + "; add --ignore-damaged to continue without a repair")
	}
	return nil
}

// checkHealth returns an unhealthyError if anything is missing or damaged.
func checkHealth(st admin.Status) error { return cmp.Or(checkMembers(st), checkDamage(st)) }

// checkDamage returns an unhealthyError if a chunk or an object is known to be damaged.
func checkDamage(st admin.Status) error {
	for _, s := range st.Stores {
		if s.State == "live" && s.Space != nil && s.Space.Damaged > 0 {
			return unhealthyError(fmt.Sprintf("store %.8s in %s has damaged chunks", s.ID, location(st, s)))
		}
	}
	if len(st.DamagedObjects) > 0 {
		return unhealthyError("some objects have no intact copy")
	}
	if len(st.MalformedRows) > 0 {
		return unhealthyError("some rows of the index cannot be decoded")
	}
	return nil
}

// checkMembers returns an unhealthyError unless all nodes and stores work, and all voters and copies are in place.
func checkMembers(st admin.Status) error {
	problem := func(format string, args ...any) error { return unhealthyError(fmt.Sprintf(format, args...)) }
	if st.Leader == "" {
		return problem("the masters have no leader")
	}
	for _, n := range st.Nodes {
		if !n.Alive || n.Error != "" {
			return problem("node %.8s on host %s does not respond", n.ID, n.Host)
		}
	}
	for _, s := range st.Stores {
		if s.State != "replaced" && (!s.Serves() || s.IsStalled()) {
			return problem("store %.8s in %s is %s", s.ID, location(st, s), healthText(s))
		}
	}
	switch chains := withoutPositions(st); {
	case st.VotersReady != st.VotersWanted:
		return problem("%d voters are ready instead of %d", st.VotersReady, st.VotersWanted)
	case !knowsChains(st):
		return problem("the cluster has no chains yet")
	case st.Coding != nil && st.Coding.Degraded > 0:
		return problem("%d of %d coding groups lack a position", st.Coding.Degraded, st.Coding.Groups)
	case st.Coding != nil && len(st.Coding.Unwritable) > 0:
		return problem("the code %s has no groups yet", st.Coding.Unwritable[0])
	case chains.Below > 0:
		return problem("%d of %d chains are below their factor", chains.Below, chains.Chains)
	case st.Below > 0:
		return problem("%d of %d positions are incomplete", st.Below, countPositions(st))
	case st.SharingHost > 0:
		return problem("%s", sharingText(st))
	}
	return nil
}
