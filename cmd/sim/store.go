package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

const (
	storeDir = "objectd/store"
	// batchSeeds is the number of seeds that share a process, whose start is expensive compared with a sequence.
	batchSeeds = 100
)

// simulateStore runs random sequences of a store against its model. They need the store's internals, so they are a test.
func simulateStore(o options, out io.Writer) error {
	return withTestBinary(storeDir, func(binary string) error {
		if o.seed != 0 {
			return runSequences(binary, o.seed, 1)
		}
		passed, err := runBatches(o, o.first, func(first, n uint64) error { return runSequences(binary, first, n) })
		printPassed(o, passed, out)
		return err
	})
}

// runBatches is like runSeeds for a function that runs n seeds. No seed of a failed batch counts as passed.
func runBatches(o options, first uint64, run func(first, n uint64) error) (uint64, error) {
	seedsIn := func(batches uint64) uint64 {
		if o.seeds == 0 {
			return batches * batchSeeds
		}
		return min(batches*batchSeeds, o.seeds)
	}
	batched := o
	batched.seeds = (o.seeds + batchSeeds - 1) / batchSeeds
	passed, err := runSeeds(batched, 0, func(i uint64, _ int) (string, string, error) {
		err := run(first+seedsIn(i), seedsIn(i+1)-seedsIn(i))
		return fmt.Sprint(err), "", err
	})
	return seedsIn(passed), err
}

// sequenceLine matches the start of a sequence in the test's output.
var sequenceLine = regexp.MustCompile(`(?m)^=== RUN +TestCrashSequences/(\d+)$`)

func runSequences(binary string, first, n uint64) error {
	cmd := exec.Command(binary, "-test.run=^TestCrashSequences$", "-test.v", "-test.failfast", "-test.timeout=3m",
		fmt.Sprint("-store.seed=", first), fmt.Sprint("-store.crashes=", n))
	cmd.Env = append(os.Environ(), "GOGC=800") // a sequence allocates much and keeps little
	// One thread is cheaper, but has fewer interleavings.
	if first/batchSeeds%2 == 1 {
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
	}
	out, err := cmd.CombinedOutput()
	return sequencesError(string(out), n, err)
}

// sequencesError returns the verdict of n sequences, given their output and how their process ended. It includes the output of
// the failed one, because a seed does not determine how goroutines interleave.
func sequencesError(out string, n uint64, exit error) error {
	started := sequenceLine.FindAllStringSubmatch(out, -1)
	switch {
	case exit == nil && uint64(len(started)) == n:
		return nil
	case exit == nil || len(started) == 0:
		return fmt.Errorf("%d of %d sequences have run: %v\n%s", len(started), n, exit, out)
	}
	last := started[len(started)-1]
	return fmt.Errorf("seed %s: %w\n%s", last[1], exit, out[strings.LastIndex(out, last[0]):])
}
