package torture

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/directory"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/versions"
)

// soakPairs has the pairs that the rounds of a soak take in turn. It is read-only. None flaps, because the masters wait twice as long
// after each recent loss of a store, and the run would spend its time waiting.
var soakPairs = []string{
	"leader-two-way+kill", "storage-one-way+kill", "leader-one-way+power", "storage-two-way+kill", "halves+pause",
}

// soak runs all features at once on one cluster.
type soak struct {
	*trial
	// survivor is the host whose process lives from the upgrade to the end, so that its leaks add up.
	survivor  *harness.Node
	standby   standby
	directory *directory.Process
	// endedKeys has those of the people who have left.
	endedKeys []accessKey
}

// runSoak upgrades a cluster from Config.OldBinary, adds a webhook, a standby and people, and runs rounds of faults for Config.Length.
func runSoak(ctx context.Context, cfg Config, _ int) (Result, error) {
	cfg.Code, cfg.Splits = chain.DefaultCode, true
	s := &soak{trial: newTrial(cfg)}
	s.firstBinary, s.diskSizes = cfg.OldBinary, soakDisks
	s.args = append(s.args, "--index-cache", "4MiB")                // a cache that is still filling would look like a leak
	s.args = append(s.args, "--tablets", "4", "--data-chains", "8") // few chains split sooner, and leave more CPU time for the load
	err := s.withCluster(ctx, hosts(3, harness.RoleServer, 2), func() (err error) {
		s.directory, err = directory.RunOpenLDAP(ctx, s.Work, harness.BridgeIP)
		if err != nil {
			return err
		}
		defer s.directory.Stop()
		if err := s.prepare(ctx); err != nil {
			return err
		}
		return s.run(ctx)
	})
	if err == nil {
		err = s.checkRulesApplied()
	}
	return s.result(nil), err
}

// prepare stores data with the old release and upgrades it. Events, standbys and people need the new feature level.
func (s *soak) prepare(ctx context.Context) (err error) {
	s.survivor = anyOf(s.rng, s.cluster.Nodes)
	if err := s.joinAll(ctx); err != nil {
		return err
	}
	if err := s.makeBuckets(ctx); err != nil {
		return err
	}
	if err := s.encryptBuckets(ctx); err != nil {
		return err
	}
	if err := s.store(ctx, codedStock); err != nil {
		return err
	}
	for _, n := range s.cluster.Nodes {
		n.Env = s.directoryEnv()
	}
	if _, err := s.restartUnderLoad(ctx, "upgrade"); err != nil {
		return err
	}
	s.events, err = startEvents(ctx, s.Seed, 400*time.Millisecond, harness.BridgeIP, s.survivor.Gateway())
	if err != nil {
		return err
	}
	s.standby, err = startStandby(ctx, s.cluster, s.directoryEnv())
	if err != nil {
		return err
	}
	return s.admitPeople(ctx)
}

func (s *soak) encryptedBuckets() []string {
	return append([]string{versions.LockedBucket}, s.cluster.Buckets[:len(s.cluster.Buckets)/2]...)
}

func (s *soak) encryptBuckets(ctx context.Context) error {
	const document = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256" +
		"</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
	for _, bucket := range s.encryptedBuckets() {
		_, _, err := s.survivor.Gateway().Request(ctx, http.MethodPut, "/"+bucket+"?encryption", nil, []byte(document))
		if err != nil {
			return err
		}
	}
	return nil
}

// run has two phases, each of which ends at a quiet point. The first warms the processes up.
func (s *soak) run(ctx context.Context) error {
	first, err := s.cluster.AwaitStatus(ctx)
	if err != nil {
		return err
	}
	before, err := s.runPhase(ctx, s.Length/3, s.standby.withPowerCut, s.withDeparture)
	if err != nil {
		return err
	}
	if err := s.switchSites(ctx); err != nil {
		return err
	}
	after, err := s.runPhase(ctx, s.Length*2/3, s.withNewLayout, s.withLostDisk, s.standby.withCutLink, s.withDeparture)
	if err != nil {
		return err
	}
	_, err = s.standby.compare(ctx) // a request that a fault has delayed may have arrived since the last comparison
	return errors.Join(err, checkGrowth(before, after), s.checkSplits(ctx, first.Tablets), s.checkEncrypted(ctx), runFsck(ctx, s.standby.Node))
}

// extraFault is a fault that lasts while it calls during.
type extraFault func(ctx context.Context, during func() error) error

func noExtraFault(_ context.Context, during func() error) error { return during() }

// runPhase runs a round with each extra fault, and more rounds until the time is over.
func (s *soak) runPhase(ctx context.Context, length time.Duration, extras ...extraFault) ([]footprint, error) {
	began := time.Now()
	for i := 0; i < len(extras) || time.Since(began) < length; i++ {
		extra := extraFault(noExtraFault)
		if i < len(extras) {
			extra = extras[i]
		}
		if err := s.runRound(ctx, extra); err != nil {
			return nil, err
		}
		heap, err := s.survivor.Heap(ctx)
		if err != nil {
			return nil, err
		}
		s.logf("  %s has %s", s.survivor.Name, divideHeap(heap))
	}
	if err := s.awaitQuiet(ctx); err != nil {
		return nil, err
	}
	return s.measure(ctx, s.survivor, s.standby.Node)
}

// runRound keeps the load running until the cluster has healed. Two faults may stop three hosts for most of the schedule.
func (s *soak) runRound(ctx context.Context, extra extraFault) error {
	plan := pairSchedule(s.rng, soakPairs[s.rounds%len(soakPairs)], pairLength)
	s.events.SetAway(s.rounds%3 == 1)
	return s.roundWith(ctx, plan, s.newLoad(lightPause, false), func() error {
		err := extra(ctx, func() error { return perform(ctx, s.cluster, plan, s.survivor) })
		if err != nil {
			return fmt.Errorf("%s: %w", plan.name, err)
		}
		err = s.cluster.WaitHealed(ctx)
		retry.Pause(ctx, restPeriod)
		return err
	})
}

// withLostDisk fails a disk of the survivor. Afterwards it mounts an empty one in its place, and waits until that is in use.
func (s *soak) withLostDisk(ctx context.Context, during func() error) error {
	old := anyOf(s.rng, s.survivor.Disks)
	if err := s.survivor.FailDisk(old); err != nil {
		return err
	}
	if err := during(); err != nil {
		return err
	}
	if err := old.Unmount(ctx); err != nil {
		return err
	}
	if _, err := s.survivor.AddDisk(ctx, old.Mount); err != nil {
		return err
	}
	return s.cluster.Poll(ctx, "the new disk is in use", 3*useWithin, func(ctx context.Context) error {
		st, _, err := s.cluster.Observe(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(st.Stores, func(store adminapi.Store) bool { return store.Replaces == old.Store.String() }) {
			return fmt.Errorf("no store replaces %s", old.Store)
		}
		return s.survivor.ReadIdentities()
	})
}

// awaitQuiet waits until no event, conversion, move or copy is left. The cluster must then be intact, and equal to its standby.
func (s *soak) awaitQuiet(ctx context.Context) error {
	s.events.SetAway(false)
	err := s.cluster.Poll(ctx, "all events are delivered", catchUpWithin, func(ctx context.Context) error {
		backlog, err := s.survivor.Gateway().Deliveries().Backlog(ctx)
		if err == nil && backlog.Waiting > 0 {
			err = fmt.Errorf("%d wait", backlog.Waiting)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := s.awaitLayout(ctx); err != nil {
		return err
	}
	if err := s.checkShards(ctx); err != nil {
		return err
	}
	if err := s.checkPeople(ctx); err != nil {
		return err
	}
	facts, err := s.standby.compare(ctx)
	if err != nil {
		return err
	}
	s.logf("quiet: fsck is clean, and %d facts are equal at the standby", facts)
	return nil
}

// checkEncrypted returns an error unless the encrypted buckets have coded objects, and all of these are encrypted.
func (s *soak) checkEncrypted(ctx context.Context) error {
	count := 0
	for o := range s.coded {
		if !slices.Contains(s.encryptedBuckets(), o.Bucket) {
			continue
		}
		header, _, err := s.survivor.Gateway().Request(ctx, http.MethodHead, "/"+o.Bucket+"/"+o.Key, nil, nil)
		if err != nil {
			return err
		}
		if header.Get("X-Amz-Server-Side-Encryption") == "" {
			return fmt.Errorf("torture: %s/%s is not encrypted", o.Bucket, o.Key)
		}
		count++
	}
	if count == 0 {
		return errors.New("torture: no object was both coded and encrypted")
	}
	s.logf("%d objects are both coded and encrypted", count)
	return nil
}

// checkRulesApplied returns an error unless locks and lifecycle rules had an effect.
func (s *soak) checkRulesApplied() error {
	switch {
	case s.versionCounts.Locked == 0:
		return errors.New("torture: no lock has refused a request")
	case s.eventCounts[0].Events[message.ExpirationDelete] == 0:
		return errors.New("torture: no object has expired")
	}
	return nil
}
