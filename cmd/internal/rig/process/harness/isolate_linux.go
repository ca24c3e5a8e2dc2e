package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"catena/cmd/internal/rig/process/loopfs"
)

// isolatedVariable marks a process that RunIsolated has started.
const isolatedVariable = "HARNESS_ISOLATED"

// IsIsolated reports whether RunIsolated has started this process.
func IsIsolated() bool { return os.Getpid() == 1 && os.Getenv(isolatedVariable) != "" }

// IsolationProblem returns why RunIsolated, NewNetwork or loop mounts cannot work here, or "" if they can.
func IsolationProblem() string {
	if os.Geteuid() != 0 {
		return "network namespaces need root"
	}
	for _, p := range []string{"ip", "iptables", "iptables-restore", "unshare", "nsenter"} {
		if _, err := exec.LookPath(p); err != nil {
			return "network namespaces need " + p
		}
	}
	if out, err := exec.Command("unshare", "--net", "--mount", "--pid", "--fork", "iptables", "-S").CombinedOutput(); err != nil {
		return fmt.Sprintf("namespaces with iptables are not available: %v: %s", err, out)
	}
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		return "loop mounts need /dev/loop-control"
	}
	return loopfs.MountProblem()
}

// RunIsolated runs this program again with the given arguments, in new network, mount and PID
// namespaces, and returns its exit code. The program must call EnterIsolation first. It gets SIGTERM when
// ctx ends, and SIGKILL when the caller dies.
//
// The program has no route to the machine's network. However it ends, the kernel then kills its
// children and removes its interfaces, packet filters and mounts.
func RunIsolated(ctx context.Context, args []string, out, errOut io.Writer) (int, error) {
	// The kernel sends Pdeathsig when the thread ends that has started the child.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), isolatedVariable+"=1")
	cmd.Stdout, cmd.Stderr = out, errOut
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL,
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 20 * time.Second
	err := cmd.Run()
	if err != nil && (cmd.ProcessState == nil || !cmd.ProcessState.Exited()) {
		return 0, fmt.Errorf("harness: run in namespaces: %w", err)
	}
	return cmd.ProcessState.ExitCode(), nil
}

// EnterIsolation keeps the mounts of this process from the machine, and mounts the /proc of its PID
// namespace.
func EnterIsolation() error {
	if !IsIsolated() {
		return errNotIsolated
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("harness: make mounts private: %w", err)
	}
	if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return fmt.Errorf("harness: mount /proc: %w", err)
	}
	return nil
}

var errNotIsolated = errors.New("harness: process is not in its own namespaces")
