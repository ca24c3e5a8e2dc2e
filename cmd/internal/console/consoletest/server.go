package consoletest

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/logging"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/server"
)

// Key is a pair of keys.
type Key struct{ Access, Secret string }

// Root is the key of the first root.
var Root = Key{"consoleroot", "the-secret-of-the-console-tests"}

// Server is a running server. Its clients act as Root.
type Server struct {
	Config config.Config
	// URL is the address of the console's own listener, with a slash at its end.
	URL   string
	S3    *minio.Client
	Admin adminapi.Client
	IAM   iamclient.Client
}

// Start runs a server with one directory until the test ends. The functions change its settings.
func Start(t testing.TB, changes ...func(*config.Config)) *Server {
	t.Helper()
	free := func() string {
		addr, err := harness.FreeAddr()
		require.NoError(t, err)
		return addr
	}
	c, dir := config.Default(), t.TempDir()
	c.Dirs, c.StateDir = harness.Dirs(dir, 1), filepath.Join(dir, "state")
	c.S3, c.Admin, c.ConsoleAddress = []string{free()}, free(), free()
	c.AccessKey, c.SecretKey, c.DrainDelay = Root.Access, Root.Secret, 0
	for _, change := range changes {
		change(&c)
	}
	run(t, c)
	s3, err := minio.New(c.S3[0], &minio.Options{Creds: credentials.NewStaticV4(Root.Access, Root.Secret, ""), Region: c.Region})
	require.NoError(t, err)
	s := &Server{Config: c, URL: "http://" + c.ConsoleAddress + "/", S3: s3}
	s.Admin = adminapi.Client{Addr: c.Admin, Access: Root.Access, Secret: Root.Secret, Now: time.Now}
	s.IAM.Send = func(ctx context.Context, action string, params map[string]string) (string, error) {
		out, err := adminapi.OpIAM.Call(ctx, s.Admin, adminapi.IAMRequest{Action: action, Params: params})
		return out.XML, err
	}
	return s
}

func run(t testing.TB, c config.Config) {
	signals, ended := make(chan os.Signal, 1), make(chan error, 1)
	p := server.Process{
		Log:      slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})),
		LogQueue: logging.NewQueue(os.Stderr, func(int) {}), Metrics: prometheus.NewRegistry(), Signals: signals,
	}
	go func() { ended <- server.Run(context.Background(), p, config.Loaded{Config: c}, datadir.Overrides{}) }()
	t.Cleanup(func() {
		signals <- os.Interrupt
		require.NoError(t, <-ended)
	})
	probe := harness.Server{Options: harness.Options{Admin: c.Admin}}
	require.NoError(t, harness.Poll(t.Context(), "readiness", time.Minute, func(ctx context.Context) error {
		if len(ended) > 0 {
			return harness.ErrEnded
		}
		return probe.CheckReady(ctx)
	}))
}

// AddUser creates a user whose policy has the given statements, separated by commas. There may be none.
func (s *Server) AddUser(t testing.TB, name, statements string) Key {
	t.Helper()
	_, err := s.IAM.Send(t.Context(), "CreateUser", map[string]string{"UserName": name})
	require.NoError(t, err)
	if statements != "" {
		_, err = s.IAM.Send(t.Context(), "PutUserPolicy", map[string]string{
			"UserName": name, "PolicyName": "test", "PolicyDocument": `{"Version":"2012-10-17","Statement":[` + statements + `]}`,
		})
		require.NoError(t, err)
	}
	key, err := s.IAM.AddKey(t.Context(), name)
	require.NoError(t, err)
	return Key{key.ID, key.Secret}
}
