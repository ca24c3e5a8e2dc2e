//go:build compat

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommandsAndFlags(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *tree) { requireKept(t, old.commands, today.commands) })
}

// samples has values for every type of setting. "file" is the name of one.
var samples = []string{"true", "false", "7", "7s", "7MiB", "4+2", "file", "127.0.0.1:7,127.0.0.1:8", "127.0.0.0/8"}

func TestSettings(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *tree) {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), []byte("content"), 0o600))
		defaults := old.settings(t, dir, nil)
		require.NotEmpty(t, defaults)
		was, is := facts{}, facts{}
		for _, sample := range samples {
			var variables []string
			var file string
			for name := range defaults {
				variables = append(variables, "CATENA_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+sample)
				file += fmt.Sprintf("%s: %s\n", name, sample)
			}
			require.NoError(t, os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(file), 0o600))
			for source, env := range map[string][]string{"variable": variables, "key": {"CATENA_CONFIG=config.yaml"}} {
				now := today.settings(t, dir, env)
				for name, value := range old.settings(t, dir, env) {
					if fact := fmt.Sprintf("%s of %s with the value %s", source, name, sample); value != defaults[name] {
						was[fact], is[fact] = strings.ToLower(value), strings.ToLower(now[name]) // a host name may change its case
					}
				}
			}
		}
		requireKept(t, was, is)
	})
}

// settings returns the value of each setting, as `catena config` prints it. It prints all even if some are invalid.
func (t *tree) settings(tb testing.TB, dir string, env []string) map[string]string {
	values := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^(?:# )?([a-z0-9-]+): (.*?) ?# `).FindAllStringSubmatch(t.run(tb, dir, env, "config").stdout, -1) {
		values[m[1]] = strings.NewReplacer(dir+"/", "", `"`, "").Replace(m[2]) // a path may be absolute or not
	}
	return values
}

// The script uses the variables whose names are put together at run time.
func TestVariablesThatAreNoSettings(t *testing.T) {
	isVariable := regexp.MustCompile(`^((CATENA|AWS)_\w*[A-Z]|GO(GC|MAXPROCS|MEMLIMIT))$`)
	variables := func(t *tree) facts {
		found := facts{}
		for _, s := range t.Strings {
			if isVariable.MatchString(s) {
				found["variable "+s] = "a constant"
			}
		}
		return found
	}
	eachRelease(t, func(t *testing.T, old *tree) { requireKept(t, variables(old), variables(today)) })
}
