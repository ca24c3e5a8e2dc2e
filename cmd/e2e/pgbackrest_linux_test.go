package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

// database is a PostgreSQL cluster that pgBackRest archives. It listens only on a socket in root.
type database struct {
	t          *testing.T
	root, data string
	// wrap runs a command as the owner, since PostgreSQL refuses to run as root.
	wrap, env []string
}

// TestPgBackRest loses a database, and restores it from a full backup, an incremental one and the WAL archive.
func TestPgBackRest(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "aws")
	for _, name := range []string{"pgbackrest", "pg_config"} {
		requireProgram(t, name)
	}
	srv := serve(t, true)
	f := front{endpoint: srv.Endpoint(), srv: srv, insecure: true}
	c, _ := f.minioClient(t, "")
	require.NoError(t, c.MakeBucket(t.Context(), "postgres", minio.MakeBucketOptions{}))
	db := f.newDatabase(t)
	db.start()
	db.run("pgbackrest", "stanza-create")
	// The table's file is larger than a part, even compressed.
	db.sql("create table t as select n, md5(random()::text) as v from generate_series(1, 400000) n")
	db.run("pgbackrest", "backup", "--type=full")
	db.sql("update t set v = 'in the incremental backup' where n % 1000 = 0")
	db.run("pgbackrest", "backup", "--type=incr")
	db.sql("insert into t select -n, 'only in the WAL' from generate_series(1, 1000) n")
	db.run("pgbackrest", "check") // waits until the current WAL segment is in the archive
	const rows = "select count(*), md5(string_agg(n || v, ',' order by n)) from t"
	want := db.sql(rows)
	require.Contains(t, want, "401000|")

	db.run("pg_ctl", "stop", "--mode=immediate")
	require.NoError(t, os.RemoveAll(db.data))
	db.run("pgbackrest", "restore")
	db.start()
	require.Equal(t, want, db.sql(rows))

	db.run("pgbackrest", "backup", "--type=full") // expires the other two
	var info []struct{ Backup []struct{ Label string } }
	require.NoError(t, json.Unmarshal([]byte(db.run("pgbackrest", "info", "--output=json")), &info))
	require.Len(t, info[0].Backup, 1)
	var stored []string
	for o := range c.ListObjects(t.Context(), "postgres", minio.ListObjectsOptions{Prefix: "pgbackrest/backup/main/2"}) {
		require.NoError(t, o.Err)
		stored = append(stored, filepath.Base(o.Key))
	}
	require.Equal(t, []string{info[0].Backup[0].Label}, stored)
}

func (f front) newDatabase(t *testing.T) database {
	root, wrap := unprivileged(t)
	db := database{t: t, root: root, data: filepath.Join(root, "data"), wrap: wrap}
	conf := replaced(t, f.example(t, "pgBackRest"), "/etc/pgbackrest", root)
	conf = strings.NewReplacer("ACCESS_KEY", f.srv.AccessKey, "SECRET_KEY", f.srv.SecretKey).Replace(conf)
	conf += fmt.Sprintf(`repo1-retention-full=1
start-fast=y
archive-timeout=600
process-max=4
log-level-file=off
lock-path=%[1]s
spool-path=%[1]s
[main]
pg1-path=%[2]s
pg1-socket-path=%[1]s
`, root, db.data)
	writeText(t, root, "catena.crt", readText(t, filepath.Join(f.srv.Dirs[0], "tls-self-signed.crt")))
	db.env = []string{
		"HOME=" + root, "PATH=" + strings.TrimSpace(output(t, "pg_config", "--bindir")) + ":" + os.Getenv("PATH"),
		"PGDATA=" + db.data, "PGHOST=" + root, "PGDATABASE=postgres", "PGCTLTIMEOUT=600",
		"PGBACKREST_CONFIG=" + writeText(t, root, "pgbackrest.conf", conf), "PGBACKREST_STANZA=main",
	}
	db.run("initdb", "--no-sync", "--auth=trust")
	writeText(t, db.data, "postgresql.conf", fmt.Sprintf(`listen_addresses = ''
unix_socket_directories = '%s'
archive_mode = on
archive_command = 'pgbackrest archive-push %%p'
`, root))
	t.Cleanup(func() {
		_, _ = db.try("pg_ctl", "stop", "--mode=immediate") // fails if the test has ended while it was stopped
		if log, err := os.ReadFile(filepath.Join(root, "log")); err == nil && t.Failed() {
			t.Logf("PostgreSQL log:\n%s", last(string(log)))
		}
	})
	return db
}

// start starts the database and waits until it has replayed the whole archive.
func (db database) start() {
	db.run("pg_ctl", "start", "--log", filepath.Join(db.root, "log"))
	require.NoError(db.t, harness.Poll(db.t.Context(), "the end of recovery", 10*time.Minute, func(context.Context) error {
		if db.sql("select pg_is_in_recovery()") != "f" {
			return errors.New("still in recovery")
		}
		return nil
	}))
}

func (db database) sql(statement string) string {
	db.t.Helper()
	return strings.TrimSpace(db.run("psql", "-XAtc", statement))
}

func (db database) run(args ...string) string {
	db.t.Helper()
	out, err := db.try(args...)
	require.NoError(db.t, err)
	return out
}

func (db database) try(args ...string) (string, error) {
	args = slices.Concat(db.wrap, []string{"env"}, args) // env searches the PATH of db.env
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env = db.root, db.env
	return harness.Output(cmd)
}
