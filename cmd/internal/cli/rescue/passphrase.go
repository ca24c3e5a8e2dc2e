package rescue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/node/backup"
	"catena/cmd/internal/secrets/keys"
)

// This file finds the passphrase of a backup.

const maxPassphraseFile = 1024

// readPassphrase returns the bytes of a file without trailing newlines, which is what every release encrypts with. If the words
// that an editor shows differ from those, it returns them too.
func readPassphrase(path string) ([]string, error) {
	file, err := input.ReadUpTo(path, maxPassphraseFile)
	exact := strings.TrimRight(string(file), "\r\n")
	switch {
	case err != nil:
		return nil, cli.Usage(fmt.Errorf("passphrase-file: %w", err))
	case len(exact) < keys.MinSecret:
		return nil, cli.Usage(fmt.Errorf("passphrase-file: the passphrase in %s has %d bytes, want at least %d", path, len(exact), keys.MinSecret))
	}
	return slices.Compact([]string{exact, strings.TrimRightFunc(input.Decode(file), unicode.IsSpace)}), nil
}

// passphrases returns the one from --passphrase-file, or else the secret keys of the settings, environment and directories.
func (r *restoreRequest) passphrases(ctx context.Context, env cli.Env) ([]string, error) {
	if r.passphraseFile != "" {
		return readPassphrase(r.passphraseFile)
	}
	all := []string{r.settings.SecretKey, env.Environ.Get("AWS_SECRET_ACCESS_KEY")}
	for _, found := range keys.Read(dirfile.OS{}, r.settings.Dirs) {
		k, _ := cli.OpenKeys(ctx, found.Keys, r.settings.RootKey) // zero after an error, and another candidate may fit
		all = append(all, k.Secret)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(s string) bool { return s == "" }), nil
}

// openBackup reads and decrypts the backup.
func (r *restoreRequest) openBackup(ctx context.Context, env cli.Env) (*backup.Backup, error) {
	f, err := readBackup(r.file)
	if err != nil {
		return nil, err
	}
	candidates, err := r.passphrases(ctx, env)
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
	if k, _ := keys.ReadNewest(r.settings.Dirs); k.IsLocked() && f.AccessKey == k.Access {
		advice += ". The keys in the directories are sealed, and need the server's kms settings"
	}
	return nil, fmt.Errorf("cannot open %s, a backup of cluster %s: %w. Nothing was changed.\n%s", r.file, f.State.Cluster, err, advice)
}
