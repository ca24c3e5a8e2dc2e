package mutant

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"catena/chain/internal/rule"
)

// Env is the environment variable that names the patch for a process of a binary from Build.
const Env = "CATENA_MUTANT"

func init() { rule.Removed = cmp.Or(os.Getenv(Env), rule.Removed) }

// Active returns the name of the patch that is in effect, or "".
func Active() string { return rule.Removed }

// Patches is a directory of patches.
type Patches struct {
	// Root is the module's root. Dir and the file names in the patches are relative to it.
	Root, Dir string
}

// Names returns the names of the patches in order.
func (p Patches) Names() ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(p.Root, p.Dir))
	var names []string
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".diff"); ok {
			names = append(names, name)
		}
	}
	return names, err
}

// Sources returns the new text of each file that a patch changes. It fails if a patch no longer applies.
func (p Patches) Sources() (map[string]string, error) {
	names, err := p.Names()
	if err != nil {
		return nil, err
	}
	sources := map[string]*source{}
	for _, name := range names {
		if err := p.apply(name, sources); err != nil {
			return nil, fmt.Errorf("%s/%s.diff: %w", p.Dir, name, err)
		}
	}
	texts := map[string]string{}
	for file, s := range sources {
		texts[file] = s.withVersions()
	}
	return texts, nil
}

// apply adds the versions of one patch to the sources.
func (p Patches) apply(name string, sources map[string]*source) error {
	diff, err := os.ReadFile(filepath.Join(p.Root, p.Dir, name+".diff"))
	if err != nil {
		return err
	}
	changed := map[string]string{}
	for _, c := range parseEdits(string(diff)) {
		if sources[c.file] == nil {
			if sources[c.file], err = readSource(filepath.Join(p.Root, c.file)); err != nil {
				return err
			}
		}
		text, ok := changed[c.file]
		if !ok {
			text = sources[c.file].text
		}
		if n := strings.Count(text, c.old); c.old == "" || n != 1 {
			return fmt.Errorf("%s contains this text %d times, want once:\n%s", c.file, n, c.old)
		}
		changed[c.file] = strings.Replace(text, c.old, c.new, 1)
	}
	for file, text := range changed {
		if err := sources[file].addVersion(name, text); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	return nil
}

// Build compiles the tests of a package with all patches, and returns the binary. It writes only to the directory tmp.
func (p Patches) Build(pkg, tmp string) (string, error) {
	overlay, err := p.overlayFlag(tmp)
	if err != nil {
		return "", err
	}
	bin := filepath.Join(tmp, "mutants.test")
	cmd := exec.Command("go", "test", "-C", p.Root, "-c", "-vet=off", overlay, "-o", bin, "./"+pkg)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile %s with the patches in %s: %w\n%s", pkg, p.Dir, err, out)
	}
	return bin, nil
}

// BuildFlags returns the flags with which `go build`, run in Root, makes a program in which the named patch is in
// effect without Env. It writes only to the directory tmp.
func (p Patches) BuildFlags(name, tmp string) ([]string, error) {
	names, err := p.Names()
	if err != nil {
		return nil, err
	}
	if !slices.Contains(names, name) {
		return nil, fmt.Errorf("no patch %q in %s; there are %s", name, p.Dir, strings.Join(names, ", "))
	}
	overlay, err := p.overlayFlag(tmp)
	return []string{overlay, "-ldflags=-X=catena/chain/internal/rule.Removed=" + name}, err
}

// overlayFlag writes the patched sources to tmp, and returns the flag with which the go command reads them.
func (p Patches) overlayFlag(tmp string) (string, error) {
	sources, err := p.Sources()
	if err != nil {
		return "", err
	}
	if tmp, err = filepath.Abs(tmp); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for file, text := range sources {
		replace[file] = filepath.Join(tmp, strings.ReplaceAll(file, "/", "_"))
		if err := os.WriteFile(replace[file], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	listFile := filepath.Join(tmp, "overlay.json")
	return "-overlay=" + listFile, os.WriteFile(listFile, list, 0o600)
}
