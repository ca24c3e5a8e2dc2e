package rescue

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"catena/cmd/internal/backup"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/dirfile"
	"catena/cmd/internal/input"
	"catena/cmd/internal/keys"
)

// This file finds the passphrase of a backup.

const maxPassphraseFile = 1024

// readPassphrase returns the bytes of a file without trailing newlines, which is what every release encrypts with. If the words
// that an editor shows differ from those, it returns them too.
func readPassphrase(path string) ([]string, error) {
	file, err := input.ReadFile(path)
	exact := strings.TrimRight(string(file), "\r\n")
	switch {
	case err != nil:
		return nil, cli.Usage(fmt.Errorf("passphrase-file: %w", err))
	case len(file) > maxPassphraseFile:
		return nil, cli.Usage(fmt.Errorf("passphrase-file: %s has more than %d bytes", path, maxPassphraseFile))
	case len(exact) < keys.MinSecret:
		return nil, cli.Usage(fmt.Errorf("passphrase-file: the passphrase in %s has %d bytes, want at least %d", path, len(exact), keys.MinSecret))
	}
	return slices.Compact([]string{exact, strings.TrimRightFunc(input.Decode(file), unicode.IsSpace)}), nil
}

// passphrases returns the one from --passphrase-file, or else the secret keys of the settings, environment and directories.
func (r *restoreRequest) passphrases(env cli.Env) ([]string, error) {
	if r.passphraseFile != "" {
		return readPassphrase(r.passphraseFile)
	}
	all := []string{r.settings.SecretKey, env.Environ.Get("AWS_SECRET_ACCESS_KEY")}
	for _, found := range keys.Read(dirfile.OS{}, r.settings.Dirs) {
		all = append(all, found.Keys.Secret)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(s string) bool { return s == "" }), nil
}

// openBackup reads and decrypts the backup.
func (r *restoreRequest) openBackup(env cli.Env) (*backup.Backup, error) {
	f, err := readBackup(r.file)
	if err != nil {
		return nil, err
	}
	candidates, err := r.passphrases(env)
	if err != nil {
		return nil, err
	}
	b, err := f.Open(candidates...)
	if !errors.Is(err, backup.ErrPassphrase) {
		return b, err
	}
	if r.passphraseFile == "" {
		err = errors.New("no key in the directories or the environment decrypts it")
	}
	advice := "Give the passphrase that `catena backup` got with --passphrase-file"
	if f.AccessKey != "" {
		advice = fmt.Sprintf("Give the secret key that access key %.128q had at the time of the backup, in AWS_SECRET_ACCESS_KEY or with --passphrase-file. "+
			"`catena keys DIR` prints the current one on any server, master or gateway that is left", f.AccessKey)
	}
	return nil, fmt.Errorf("cannot open %s, a backup of cluster %s: %w. Nothing was changed.\n%s", r.file, f.State.Cluster, err, advice)
}
