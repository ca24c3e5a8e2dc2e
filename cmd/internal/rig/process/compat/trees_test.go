//go:build compat

package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/release"
)

// tree is a release or the work tree. Package inspect describes the exported fields.
type tree struct {
	Strings   []string
	Documents []document
	Overlay   map[string]string
	Broken    []change

	name, dir string
	// binary includes the probe.
	binary string
	// commands has the commands and flags.
	commands facts
}

var (
	releases []*tree
	today    *tree
)

func TestMain(m *testing.M) {
	scratch, err := os.MkdirTemp("", "catena-compat")
	if err != nil {
		log.Fatal(err)
	}
	code := 1
	if err := prepare(context.Background(), scratch); err != nil {
		log.Print(err)
	} else {
		code = m.Run()
	}
	_ = os.RemoveAll(scratch)
	os.Exit(code)
}

// prepare sets releases and today.
func prepare(ctx context.Context, scratch string) error {
	root, err := harness.Root()
	if err != nil {
		return err
	}
	var trees []*tree
	args := []string{"run", "."}
	for _, r := range release.All {
		dir, err := r.Source(ctx)
		if err != nil {
			return err
		}
		trees, args = append(trees, &tree{name: r.Number, dir: dir}), append(args, dir)
	}
	trees = append(trees, &tree{name: "today", dir: root})
	out, err := harness.RunIn(ctx, "inspect", "go", append(args, root)...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(out), &trees); err != nil {
		return err
	}
	releases, today = trees[:len(trees)-1], trees[len(trees)-1]
	var g errgroup.Group
	for _, t := range trees {
		g.Go(func() error { return t.build(ctx, filepath.Join(scratch, t.name)) })
	}
	return g.Wait()
}

// build builds the binary with the probe in a new directory, and asks it for its commands.
func (t *tree) build(ctx context.Context, dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	replace := map[string]string{}
	for path, text := range t.Overlay {
		replace[path] = filepath.Join(dir, fmt.Sprintf("%d.go", len(replace)))
		if err := os.WriteFile(replace[path], []byte(text), 0o644); err != nil {
			return err
		}
	}
	overlay := filepath.Join(dir, "overlay.json")
	text, _ := json.Marshal(map[string]any{"Replace": replace}) // cannot fail for strings
	if err := os.WriteFile(overlay, text, 0o644); err != nil {
		return err
	}
	t.binary = filepath.Join(dir, "catena")
	if _, err := harness.RunIn(ctx, t.dir, "go", "build", "-buildvcs=false", "-ldflags=-w", "-overlay", overlay, "-o", t.binary, "./cmd/catena"); err != nil {
		return err
	}
	out, err := harness.RunIn(ctx, dir, t.binary, "--compat-probe")
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), &t.commands)
}

// result is the outcome of a command.
type result struct {
	code           int
	stdout, stderr string
}

// run runs the tree's binary in dir, with no environment but env.
func (t *tree) run(tb testing.TB, dir string, env []string, args ...string) result {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(tb.Context(), t.binary, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append([]string{"HOME=" + dir}, env...), &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		tb.Error(err)
	}
	return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// eachRelease runs a parallel subtest for each release.
func eachRelease(t *testing.T, test func(t *testing.T, old *tree)) {
	t.Parallel()
	for _, old := range releases {
		t.Run(old.name, func(t *testing.T) {
			t.Parallel()
			test(t, old)
		})
	}
}

// facts maps the names of interfaces to their descriptions.
type facts map[string]string

// requireKept reports each of the release's facts that no longer holds.
func requireKept(t *testing.T, old, now facts) {
	t.Helper()
	require.NotEmpty(t, old, "nothing was found in the release")
	t.Logf("%d facts", len(old))
	for _, name := range slices.Sorted(maps.Keys(old)) {
		if is, ok := now[name]; !ok {
			t.Errorf("%s is gone (was: %s)", name, old[name])
		} else if is != old[name] {
			t.Errorf("%s changed from %q to %q", name, old[name], is)
		}
	}
}
