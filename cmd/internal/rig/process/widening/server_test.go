package widening

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

const patience = 5 * time.Minute

var binary func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "widening")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	binary = sync.OnceValues(func() (string, error) { return harness.Build(context.Background(), dir) })
	m.Run()
}

// server keeps its directories and addresses across restarts.
type server struct {
	*harness.Server
	t    *testing.T
	opts harness.Options
}

func newServer(t *testing.T, o harness.Options) *server {
	longtest.Skip(t)
	s, output := &server{t: t, opts: o}, &harness.Log{Limit: 12 << 10}
	var err error
	s.opts.Binary, err = binary()
	require.NoError(t, err)
	s.opts.Log = output
	require.NoError(t, s.opts.SetDefaults())
	s.start()
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Log(output)
		}
	})
	return s
}

func (s *server) start() {
	s.t.Helper()
	started, err := harness.Start(s.t.Context(), s.opts)
	require.NoError(s.t, err)
	s.Server = started
}

func (s *server) gateway() load.Gateway {
	return load.Gateway{Address: s.opts.S3, AccessKey: s.opts.AccessKey, SecretKey: s.opts.SecretKey, Transport: &http.Transport{DisableKeepAlives: true}}
}

func (s *server) try(command string) (string, error) {
	return harness.Output(s.opts.Operator(s.t.Context(), strings.Fields(command)...))
}

func (s *server) run(command string) string {
	s.t.Helper()
	out, err := s.try(command)
	require.NoError(s.t, err)
	return out
}

func (s *server) refuses(command, words string) {
	s.t.Helper()
	_, err := s.try(command)
	require.ErrorContains(s.t, err, words)
}

// await returns the first status that meets a condition.
func (s *server) await(what string, isMet func(adminapi.Status) bool) (st adminapi.Status) {
	s.t.Helper()
	err := s.Poll(s.t.Context(), what, patience, func(ctx context.Context) (err error) {
		st, err = adminapi.OpStatus.Call(ctx, s.opts.AdminClient(), nil)
		if err == nil && (st.Usable == nil || !isMet(st)) {
			err = fmt.Errorf("not yet: %+v, %+v", st.Usable, st.Coding)
		}
		return err
	})
	if err != nil {
		out, _ := s.try("status --verbose") // it only explains the failure
		s.t.Log(out)
	}
	require.NoError(s.t, err)
	return st
}
