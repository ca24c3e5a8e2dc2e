package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/backup"
	"catena/cmd/internal/dirfile"
)

func backupCommand(env environment) *cobra.Command {
	var flags *adminFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "backup FILE", Short: "Save the masters' state, which has no objects, to a secret file",
		Long: "Save what `catena restore` needs after the logs of most masters are lost: the list of nodes, stores and chains, the S3 keys,\n" +
			"and the key of the cluster's CA. The file has NO OBJECTS. Keep it SECRET and on another machine: it gives access to all data.\n" +
			"An old backup is good enough, because a restore asks the nodes what has changed since.\n\n" +
			"The server must run a voter of the masters; `catena status` shows which do. Without TLS, run the command on its host.\n" +
			"FILE gets mode 0600. It may be an earlier backup, which is replaced." + adminHelp,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usage(fmt.Errorf("backup: want one file; see %s --help", c.CommandPath()))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			var out admin.BackupResponse
			err := flags.call(c.Context(), func(ctx context.Context, cl admin.Client) (err error) { out, err = cl.Backup(ctx); return err })
			if err != nil {
				return err
			}
			saved, err := saveBackup(args[0], out.File)
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(env.stdout).Encode(saved)
			}
			fmt.Fprintf(env.stdout, "saved the masters' state of cluster %s to %s: map version %d, %d stores, %d chains\n"+
				"The file has no objects, but it has the cluster's keys: keep it secret, and on another machine.\n",
				saved.Cluster, saved.File, saved.MapVersion, saved.Stores, saved.Chains)
			return nil
		},
	}
	flags = addAdminFlags(c, env)
	c.Flags().BoolVar(&asJSON, "json", false, "describe the backup as JSON")
	return c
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

// saveBackup verifies a backup and writes it atomically. It replaces only a backup of the same cluster.
func saveBackup(path string, data []byte) (backupSummary, error) {
	b, err := backup.Decode(data)
	if err != nil {
		return backupSummary{}, fmt.Errorf("the backup from the server is unusable: %w", err)
	}
	switch old, err := readBackup(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return backupSummary{}, fmt.Errorf("not replacing the file: %w", err)
	case old.State.Cluster != b.State.Cluster:
		return backupSummary{}, fmt.Errorf("not replacing %s: it is the backup of another cluster, %s", path, old.State.Cluster)
	}
	if err := dirfile.Replace(dirfile.OS{}, filepath.Dir(path), filepath.Base(path), data, 0o600); err != nil {
		return backupSummary{}, fmt.Errorf("write backup: %w", err)
	}
	return summarize(path, b), nil
}

func readBackup(path string) (*backup.Backup, error) {
	data, err := dirfile.OS{}.ReadFile(path, dirfile.MaxSize)
	if err != nil {
		return nil, err
	}
	b, err := backup.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s is not a usable backup: %w", path, err)
	}
	return b, nil
}
