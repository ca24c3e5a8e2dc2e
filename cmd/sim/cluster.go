package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"catena/chain/chaintest/mutant"
	"catena/cmd/internal/rig/process/harness"
)

const clustersimDir = "cmd/internal/rig/inprocess/clustersim"

// trials runs seeds of the cluster campaign. Simulated time exists only in a test binary. Each seed gets its own
// process, so a panic or a deadlock is a verdict like any other.
type trials struct {
	binary string
	// bug is the seeded bug that is in effect, if any.
	bug      string
	noFaults bool
}

// verdictLine matches what a failed trial has reported.
var verdictLine = regexp.MustCompile(`(?m)(?:verdict: |^panic: |^fatal error: ).*`)

// errNoVerdict means that a test has not run to a result, for example because its process was killed. That proves nothing.
var errNoVerdict = errors.New("no verdict")

// run is a simulation. The trace is always complete.
func (t trials) run(seed uint64, _ int) (summary, trace string, err error) {
	cmd := t.command("^TestTrial$", seed)
	cmd.Env = append(cmd.Env, "CLUSTERSIM_ROUNDS=1")
	if t.noFaults {
		cmd.Env = append(cmd.Env, "CLUSTERSIM_NO_FAULTS=1")
	}
	out, err := cmd.CombinedOutput()
	err = trialError(string(out), err)
	return fmt.Sprintf("seed %d: %v", seed, err), string(out), err
}

// failedAssertion matches what a failed scenario has reported.
var failedAssertion = regexp.MustCompile(`(?s)\tError: (.*?)\tTest: `)

// runScenario runs another test of the simulated cluster in place of a trial.
func (t trials) runScenario(test string, seed uint64) (trace string, err error) {
	out, err := t.command(test, seed).CombinedOutput()
	return string(out), scenarioError(string(out), err)
}

// scenarioError returns the verdict of a scenario, given its output and how its process ended.
func scenarioError(out string, exit error) error {
	if m := failedAssertion.FindStringSubmatch(out); m != nil {
		return fmt.Errorf("%.300s", strings.Join(strings.Fields(m[1]), " "))
	}
	return exitError(out, exit)
}

func (t trials) command(test string, seed uint64) *exec.Cmd {
	cmd := exec.Command(t.binary, "-test.run="+test, "-test.v", "-test.failfast", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), fmt.Sprint("CLUSTERSIM_SEED=", seed), mutant.Env+"="+t.bug)
	return cmd
}

// trialError returns the verdict of a trial, given its output and how its process ended.
func trialError(out string, exit error) error {
	if exit == nil && !strings.Contains(out, "--- PASS: TestTrial/") {
		return fmt.Errorf("%w: no trial has run", errNoVerdict)
	}
	return exitError(out, exit)
}

// exitError returns the reason that a test has printed for its failure, or else errNoVerdict. It is nil if exit is.
func exitError(out string, exit error) error {
	if exit == nil {
		return nil
	}
	line := verdictLine.FindString(out)
	if line == "" {
		return fmt.Errorf("%w: %w", errNoVerdict, exit)
	}
	return errors.New(strings.TrimPrefix(line, "verdict: "))
}

// inTempDir calls f with the module's root and a directory for a test binary.
func inTempDir(f func(root, tmp string) error) error {
	root, err := harness.Root()
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "sim")
	if err != nil {
		return err
	}
	return errors.Join(f(root, tmp), os.RemoveAll(tmp))
}

// withTestBinary calls f with the compiled tests of the package in dir.
func withTestBinary(dir string, f func(binary string) error) error {
	return inTempDir(func(root, tmp string) error {
		binary := tmp + "/sim.test"
		if _, err := harness.RunIn(context.Background(), root, "go", "test", "-c", "-vet=off", "-o", binary, "./"+dir); err != nil {
			return err
		}
		return f(binary)
	})
}

// simulateCluster runs the cluster campaign on the code as it is.
func simulateCluster(o options, out io.Writer) error {
	return withTestBinary(clustersimDir, func(binary string) error {
		return simulate(trials{binary: binary}.run, o, out)
	})
}
