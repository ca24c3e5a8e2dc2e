package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/dirfile"
	"catena/cmd/internal/keys"
)

func keysCommand(env environment) *cobra.Command {
	var out *output
	c := &cobra.Command{
		Use: "keys DIR...", Short: "Print the root's access key and secret key from a data directory",
		Long: "Print the keys as two shell commands, for `eval $(catena keys DIR)`. Given several directories, print the newest keys.\n" +
			"The server may be running.",
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usage(errors.New("keys: name a data directory; see catena keys --help"))
			}
			if slices.Contains(args, "") {
				return usage(errors.New("keys: a directory argument is empty"))
			}
			k, err := readKeys(args)
			if err != nil {
				return err
			}
			if out.asJSON {
				return printJSON(env.stdout, map[string]string{"access_key": k.Access, "secret_key": k.Secret})
			}
			fmt.Fprint(env.stdout, exportKeys(k.Access, k.Secret))
			return nil
		},
	}
	out = addOutput(c, env)
	return c
}

// exportKeys returns the shell commands that set a pair of keys for clients.
func exportKeys(access, secret string) string {
	return fmt.Sprintf("export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n", shellQuote(access), shellQuote(secret))
}

// readKeys returns the newest keys in the data directories.
func readKeys(dirs []string) (keys.Keys, error) {
	found := keys.Read(dirfile.OS{}, dirs)
	d, err := keys.Resolve(keys.Node{}, found, keys.Pair{}, false, nil)
	if err == nil {
		return d.Keys, nil
	}
	if !errors.Is(err, keys.ErrNoKeys) {
		return keys.Keys{}, err
	}
	var errs []error
	for _, f := range found {
		errs = append(errs, fmt.Errorf("no keys in %s: %w", filepath.Join(f.Dir, keys.FileName), f.Err))
	}
	return keys.Keys{}, errors.Join(errs...)
}

// shellQuote quotes s for a shell, unless it is a plain word.
func shellQuote(s string) string {
	for _, r := range s {
		plain := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' || r == '.' || r == '/'
		if !plain {
			return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
		}
	}
	return s
}
