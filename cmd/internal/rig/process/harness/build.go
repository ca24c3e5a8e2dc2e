package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"catena/chain/chaintest/mutant"
)

// Root returns the root directory of the module that contains the working directory.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if b, err := os.ReadFile(filepath.Join(dir, "go.mod")); err == nil && strings.HasPrefix(string(b), "module catena") {
			return dir, nil
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", errors.New("harness: not inside the module catena")
		}
		dir = up
	}
}

// ServerBugs is the directory of the seeded bugs that real servers can have, relative to Root.
const ServerBugs = "objectd/testdata/bugs"

// Build compiles the catena binary into dir and returns its path.
func Build(ctx context.Context, dir string) (string, error) { return BuildWith(ctx, dir, "") }

// BuildWith is like Build, with build tags and a seeded bug. bug is the name of a patch in ServerBugs, or empty.
func BuildWith(ctx context.Context, dir, bug string, tags ...string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	var flags []string
	if bug != "" {
		if flags, err = (mutant.Patches{Root: root, Dir: ServerBugs}).BuildFlags(bug, dir); err != nil {
			return "", fmt.Errorf("harness: build catena: %w", err)
		}
	}
	bin := filepath.Join(dir, "catena")
	args := slices.Concat([]string{"build", "-tags", strings.Join(tags, ","), "-o", bin}, flags, []string{"./cmd/catena"})
	if _, err := RunIn(ctx, root, "go", args...); err != nil {
		return "", fmt.Errorf("harness: build catena: %w", err)
	}
	return bin, nil
}
