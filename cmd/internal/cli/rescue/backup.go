package rescue

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/backup"
)

const backupHelp = "Save what `catena recover --backup` needs after the logs of most masters are lost: the list of nodes, stores and chains, the admin\n" +
	"credentials, the cluster secret, and the key of its CA. The file has NO OBJECTS, buckets or users. Keep it on another machine.\n" +
	"An old backup is good enough, because a restore asks the nodes what has changed since. But make a new one\n" +
	"whenever `catena secrets replace` says so. The file never has an outside KMS root key.\n\n" +
	"The keys in the file are encrypted. The passphrase is the current secret key of the admin credentials, unless you give --passphrase-file.\n" +
	"A restore NEEDS THE PASSPHRASE. Keep it apart from the file: together they give access to all data.\n\n" +
	"The server must run a voter of the masters; `catena status --verbose` shows which do.\n" +
	"FILE gets mode 0600. It may be an earlier backup, which is replaced."

func BackupCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "backup FILE", Short: "Save the masters' state and the encrypted keys, but no objects, to a file", Long: backupHelp + cli.AdminHelp,
		Args: cli.WantArgs(1, 1),
	}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	file := c.Flags().String("passphrase-file", "", "`file` with the passphrase that encrypts the keys (default: the secret key of the admin credentials)")
	c.RunE = func(c *cobra.Command, args []string) error {
		path, err := env.Path(args[0])
		if err != nil {
			return err
		}
		var passphrase string
		if c.Flags().Changed("passphrase-file") {
			forms, err := readPassphrase(*file)
			if err != nil {
				return err
			}
			if passphrase = forms[0]; len(forms) > 1 {
				env.Warn("the passphrase includes invisible bytes of " + *file + ", such as a byte order mark or trailing spaces: a restore needs this very file, not only its words")
			}
		}
		b, err := fetchBackup(c.Context(), flags)
		if err != nil {
			return err
		}
		saved := savedBackup{summarize(path, b), "the passphrase in " + *file}
		if passphrase == "" {
			passphrase, saved.Needs = b.Keys.Secret, "the current secret key of access key "+b.Keys.Access
		}
		if err := saveBackup(path, b, passphrase); err != nil {
			return err
		}
		return out.Print(saved, saved.text())
	}
	return c
}

// fetchBackup gets a backup from the server and decrypts it.
func fetchBackup(ctx context.Context, flags *cli.AdminFlags) (b *backup.Backup, err error) {
	err = flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) error {
		res, err := adminapi.OpBackup.Call(ctx, cl, nil)
		if err != nil {
			return err
		}
		f, err := backup.Decode(res.File)
		if err == nil {
			b, err = f.Open(cl.Secret)
		}
		if err != nil {
			return fmt.Errorf("the backup from the server is unusable: %w", err)
		}
		return nil
	})
	return b, err
}

// savedBackup is the result of `catena backup`.
type savedBackup struct {
	backupSummary
	// Needs describes the passphrase.
	Needs string `json:"restore_needs"`
}

func (s savedBackup) text() string {
	return fmt.Sprintf("saved the masters' state of cluster %s to %s: map version %d, %d stores, %d chains\n"+
		"The file has no objects. It has the admin credentials and the cluster secret in encrypted form.\n"+
		"A restore needs this file AND %s. Keep both outside the cluster, in separate places.\n",
		s.Cluster, s.File, s.MapVersion, s.Stores, s.Chains, s.Needs)
}

// backupSummary describes a backup without its secrets.
type backupSummary struct {
	File       string          `json:"file"`
	Cluster    chain.ClusterID `json:"cluster"`
	Created    time.Time       `json:"created"`
	MapVersion uint64          `json:"map_version"`
	Stores     int             `json:"stores"`
	Chains     int             `json:"chains"`
}

func summarize(path string, b *backup.Backup) backupSummary {
	st := b.State
	return backupSummary{File: path, Cluster: st.Cluster, Created: b.Created, MapVersion: st.Version, Stores: len(st.Stores), Chains: len(st.Chains)}
}

// saveBackup writes a backup atomically. It replaces only a backup of the same cluster.
func saveBackup(path string, b *backup.Backup, passphrase string) error {
	switch old, err := readBackup(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("not replacing the file: %w", err)
	case old.State.Cluster != b.State.Cluster:
		return fmt.Errorf("not replacing %s: it is the backup of another cluster, %s", path, old.State.Cluster)
	}
	data, err := b.Encode(passphrase)
	if err != nil {
		return err
	}
	if err := dirfile.Replace(dirfile.OS{}, filepath.Dir(path), filepath.Base(path), data, 0o600); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return nil
}

func readBackup(path string) (*backup.File, error) {
	data, err := input.ReadUpTo(path, dirfile.MaxSize)
	if err != nil {
		return nil, err
	}
	b, err := backup.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s is not a usable backup: %w", path, err)
	}
	return b, nil
}
