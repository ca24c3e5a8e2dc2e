package directory

import (
	"errors"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

func (c *catena) run(input string, args ...string) string {
	c.t.Helper()
	cmd := c.Operator(c.t.Context(), args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := harness.Output(cmd)
	require.NoError(c.t, err)
	return out
}

func TestAStandbyLetsPeopleOnlyRead(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	d := StartOpenLDAP(t)
	source, standby := startCatena(t, d.Server), startCatena(t, d.Server)
	ann, bo := d.AddPerson("ann", password), d.AddPerson("bo", password)
	source.share("sales", d.AddGroup("sales", ann, bo, d.AddPerson("cy", password)))
	annKey, boKey := source.addKey(source.signIn("ann")), source.addKey(source.signIn("bo"))
	require.NoError(t, source.put(annKey, "sales/file"))
	standby.run(source.run("", "replicate", "token"), "replicate", "pair", "--from", "http://"+source.Admin, "--to", standby.Endpoint())
	read := func(k keys) error {
		_, err := standby.s3(k).StatObject(t.Context(), "sales", "file", minio.StatObjectOptions{})
		return err
	}
	awaitRefusal := func(k keys) {
		standby.eventually("the end of a key", func() error {
			if read(k) == nil {
				return errors.New("it still reads")
			}
			return nil
		})
	}
	standby.eventually("the copy", func() error { return read(annKey) })

	session := standby.signIn("ann")
	require.NoError(t, read(session))
	for _, k := range []keys{session, annKey} {
		require.Equal(t, "SiteIsReadOnly", minio.ToErrorResponse(standby.put(k, "sales/other")).Code)
	}
	_, err := standby.tryAddKey(session)
	requireCode(t, "SiteIsReadOnly", err)
	requireCode(t, "SiteIsReadOnly", standby.try("cy"))

	d.Delete(ann)
	awaitRefusal(annKey)
	require.Error(t, read(session))

	source.Kill()
	standby.run("", "replicate", "promote")
	standby.await(boKey, []string{"sales"}, "sales")
	require.NoError(t, standby.put(standby.addKey(standby.signIn("cy")), "sales/file"))
	d.Delete(bo)
	awaitRefusal(boKey)
}
