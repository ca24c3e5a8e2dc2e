package harness

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// The default keys of a server.
const accessKey, secretKey = "catena-test", "catena-test-secret"

// Options configures a server.
type Options struct {
	// Binary is the path of the catena binary, and Dirs has the data directories.
	Binary string
	Dirs   []string
	// Command is the subcommand. The default is "server".
	Command string
	// StateDir is the server's state directory. The default is "state" beside the first data
	// directory.
	StateDir string
	// OmitStateDir is for a binary that has no flag --state-dir.
	OmitStateDir bool
	// S3 and Admin are loopback addresses. The default is a free port.
	S3, Admin string
	// AccessKey and SecretKey are passed in the environment. The defaults are fixed test values.
	AccessKey, SecretKey string
	// Args has more arguments of `catena server`, and Env more variables.
	Args, Env []string
	// TLS starts the server with a self-signed certificate.
	TLS bool
	// Wrap is a command that runs the server, for example strace.
	Wrap []string
	// Log receives the server's output. The default is io.Discard.
	Log io.Writer
	// ReadyWithin bounds the wait for /readyz. The default is 2 minutes.
	ReadyWithin time.Duration
}

// Dirs returns the paths of n data directories below root: d1, d2 and so on.
func Dirs(root string, n int) (dirs []string) {
	for i := range n {
		dirs = append(dirs, filepath.Join(root, fmt.Sprint("d", i+1)))
	}
	return dirs
}

// LimitFiles returns an Options.Wrap that starts the server with a hard limit of n
// open files.
func LimitFiles(n int) []string {
	return []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, n), "sh"}
}

// Server is a running server process.
type Server struct {
	Options
	cmd *exec.Cmd
	// done is closed when the process has ended. err is set before.
	done chan struct{}
	err  error
	// Ready is the time from the start until /readyz succeeded.
	Ready time.Duration
	// NotReady lists each change in the /readyz response before the server was ready, with the time since the start.
	NotReady []string
}

// Start runs a server and waits until it is ready.
func Start(ctx context.Context, o Options) (*Server, error) {
	s, err := Launch(o)
	if err != nil {
		return nil, err
	}
	if err := s.WaitReady(ctx); err != nil {
		s.Kill()
		return nil, err
	}
	return s, nil
}

// Launch runs a server without waiting for it.
func Launch(o Options) (*Server, error) {
	if err := o.SetDefaults(); err != nil {
		return nil, err
	}
	args := append([]string{}, o.Wrap...)
	args = append(args, o.Binary, cmp.Or(o.Command, "server"), "--s3", o.S3, "--admin", o.Admin)
	if !o.OmitStateDir {
		args = append(args, "--state-dir", o.StateDir)
	}
	if o.TLS {
		args = append(args, "--tls-self-signed")
	}
	args = append(args, o.Args...)
	args = append(args, o.Dirs...)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = o.environ(o.Env...)
	cmd.Stdout, cmd.Stderr = o.Log, o.Log
	// Create a process group, so that Kill also reaches the children of a wrapper.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("harness: start catena: %w", err)
	}
	s := &Server{Options: o, cmd: cmd, done: make(chan struct{})}
	go func() {
		s.err = cmd.Wait()
		close(s.done)
	}()
	return s, nil
}

// SetDefaults sets the fields that have a default. A caller that restarts a server uses it to keep the addresses.
func (o *Options) SetDefaults() error {
	for _, a := range []*string{&o.S3, &o.Admin} {
		if *a != "" {
			continue
		}
		addr, err := FreeAddr()
		if err != nil {
			return err
		}
		*a = addr
	}
	if o.AccessKey == "" {
		o.AccessKey, o.SecretKey = accessKey, secretKey
	}
	if o.StateDir == "" {
		o.StateDir = filepath.Join(filepath.Dir(o.Dirs[0]), "state")
	}
	if o.Log == nil {
		o.Log = io.Discard
	}
	if o.ReadyWithin == 0 {
		o.ReadyWithin = 2 * time.Minute
	}
	return nil
}

// Scheme returns http or https.
func (s *Server) Scheme() string {
	if s.TLS {
		return "https"
	}
	return "http"
}

// Endpoint returns the S3 URL.
func (s *Server) Endpoint() string { return s.Scheme() + "://" + s.S3 }

// Pid returns the id of the process.
func (s *Server) Pid() int { return s.cmd.Process.Pid }

// Done returns a channel that is closed when the process has ended.
func (s *Server) Done() <-chan struct{} { return s.done }

// ErrEnded is returned if the server has ended while a function waits for it.
var ErrEnded = errors.New("harness: server ended")

// CheckAlive returns ErrEnded if the process has ended.
func (s *Server) CheckAlive() error {
	select {
	case <-s.done:
		return fmt.Errorf("%w: %v", ErrEnded, s.err)
	default:
		return nil
	}
}

// CheckReady asks /readyz once. An error has its response.
func (s *Server) CheckReady(ctx context.Context) error {
	code, why, err := s.AdminGet(ctx, "/readyz")
	if err == nil && code != http.StatusOK {
		err = errors.New(strings.TrimSpace(why))
	}
	return err
}

// WaitReady polls /readyz until it returns 200.
func (s *Server) WaitReady(ctx context.Context) error {
	begin := time.Now()
	ctx, cancel := context.WithTimeout(ctx, s.ReadyWithin)
	defer cancel()
	for last := ""; ; {
		err := s.CheckReady(ctx)
		if err == nil {
			s.Ready = time.Since(begin)
			return nil
		}
		if err.Error() != last {
			last = err.Error()
			s.NotReady = append(s.NotReady, fmt.Sprintf("%s: %s", time.Since(begin).Round(time.Millisecond), last))
		}
		select {
		case <-s.done:
			return s.CheckAlive()
		case <-ctx.Done():
			return fmt.Errorf("harness: server not ready within %s", s.ReadyWithin)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// AdminGet requests a path from the admin listener and returns status and body.
func (s *Server) AdminGet(ctx context.Context, path string) (int, string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Scheme()+"://"+s.Admin+path, nil)
	if err != nil {
		return 0, "", err
	}
	tr := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} // self-signed, on loopback
	resp, err := (&http.Client{Transport: tr}).Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b), err
}

// Metric returns the value of a metric. If name has no labels, it returns the sum over all of them.
func (s *Server) Metric(ctx context.Context, name string) (sum float64, err error) {
	_, body, err := s.AdminGet(ctx, "/metrics")
	if err != nil {
		return 0, err
	}
	found := false
	for line := range strings.SplitSeq(body, "\n") {
		rest, ok := strings.CutPrefix(line, name)
		if !ok || !strings.HasPrefix(rest, "{") && !strings.HasPrefix(rest, " ") {
			continue
		}
		var v float64
		if _, err := fmt.Sscan(rest[strings.LastIndexByte(rest, ' ')+1:], &v); err != nil {
			return 0, fmt.Errorf("harness: metric %s: %w", name, err)
		}
		sum, found = sum+v, true
	}
	if !found {
		return 0, fmt.Errorf("harness: no metric %s", name)
	}
	return sum, nil
}

// WaitMetric waits until a metric has the given value.
func (s *Server) WaitMetric(ctx context.Context, name string, want float64) error {
	return s.Poll(ctx, fmt.Sprint(name, " is ", want), 10*time.Minute, func(ctx context.Context) error {
		got, err := s.Metric(ctx, name)
		if err == nil && got != want {
			err = fmt.Errorf("it is %v", got)
		}
		return err
	})
}

// WaitIdle waits until no S3 request is in progress. This includes requests whose client has
// disconnected, because they can still take effect.
func (s *Server) WaitIdle(ctx context.Context) error {
	return s.WaitMetric(ctx, "catena_s3_active_requests", 0)
}

// Kill kills the process with SIGKILL and waits for its end.
func (s *Server) Kill() {
	if s.CheckAlive() == nil { // otherwise its id may belong to another process
		_ = syscall.Kill(-s.cmd.Process.Pid, syscall.SIGKILL)
	}
	<-s.done
}

// Stop sends SIGTERM to the process and waits for its end. It kills the process after the grace
// period.
func (s *Server) Stop(grace time.Duration) error {
	_ = syscall.Kill(-s.cmd.Process.Pid, syscall.SIGTERM)
	select {
	case <-s.done:
		return s.err
	case <-time.After(grace):
		s.Kill()
		return fmt.Errorf("harness: server did not stop within %s", grace)
	}
}
