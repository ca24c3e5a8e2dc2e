package harness

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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

// DependOnTree ties the cached result of the running test to the whole source tree. Go's test cache sees only
// the files and folders that a test opens, and not those that the compiler or another child process reads.
func DependOnTree() error {
	root, err := Root()
	if err != nil {
		return err
	}
	for _, name := range []string{"bench", "chain", "cmd", "deploy", "docs", "master", "objectd", "s3api", "go.mod"} {
		// The cache records the size and the time of each entry in a folder that was opened.
		err := filepath.WalkDir(filepath.Join(root, name), func(_ string, _ fs.DirEntry, err error) error { return err })
		if err != nil {
			return err
		}
	}
	return nil
}

// Build compiles the catena binary into dir and returns its path. If the variable CATENA names a binary, it copies that one.
func Build(ctx context.Context, dir string) (string, error) { return BuildWith(ctx, dir, "") }

// BuildWith is like Build, with build tags and a seeded bug. bug is the name of a patch in ServerBugs, or empty.
func BuildWith(ctx context.Context, dir, bug string, tags ...string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	if err := DependOnTree(); err != nil {
		return "", err
	}
	bin := filepath.Join(dir, "catena")
	if built := os.Getenv("CATENA"); built != "" && bug == "" && len(tags) == 0 {
		_, err := RunIn(ctx, root, "cp", built, bin)
		return bin, err
	}
	var flags []string
	if bug != "" {
		if flags, err = (mutant.Patches{Root: root, Dir: ServerBugs}).BuildFlags(bug, dir); err != nil {
			return "", fmt.Errorf("harness: build catena: %w", err)
		}
	}
	args := slices.Concat([]string{"build", "-tags", strings.Join(tags, ","), "-o", bin}, flags, []string{"./cmd/catena"})
	if _, err := RunIn(ctx, root, "go", args...); err != nil {
		return "", fmt.Errorf("harness: build catena: %w", err)
	}
	return bin, nil
}
