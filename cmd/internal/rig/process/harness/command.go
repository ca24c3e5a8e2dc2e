package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
)

// Output runs a command and returns its standard output, even if it fails. An error has the end of all output.
func Output(cmd *exec.Cmd) (string, error) {
	const shown = 8 << 10
	stderr := &Log{Limit: shown}
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out[max(len(out)-shown, 0):], stderr)
	}
	return string(out), err
}

// RunIn is like Output for a program that runs in dir. The go command builds without cgo there, as a release does.
func RunIn(ctx context.Context, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	return Output(cmd)
}

// environ returns the environment of this process with the server's keys, and without any other of its settings.
func (o *Options) environ(more ...string) []string {
	clean := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "CATENA_") })
	return slices.Concat(clean, []string{"CATENA_ACCESS_KEY=" + o.AccessKey, "CATENA_SECRET_KEY=" + o.SecretKey}, more)
}

// Operator returns a command of the server's binary that addresses the server, such as `catena status`.
func (o *Options) Operator(ctx context.Context, args ...string) *exec.Cmd {
	return o.operator(ctx, append([]string{o.Binary}, args...))
}

func (o *Options) operator(ctx context.Context, line []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Env = o.environ("CATENA_ADMIN=" + o.Admin)
	return cmd
}

// AdminClient returns a client for the admin listener of a server without TLS.
func (o *Options) AdminClient() adminapi.Client {
	return adminapi.Client{Addr: o.Admin, Access: o.AccessKey, Secret: o.SecretKey, Now: time.Now}
}
