package server

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"

	"catena/objectd/idle"
)

// probeLimit is how long a disk may take to respond at the start. It may have to spin up.
const probeLimit = idle.SpinUp

var errNoResponse = fmt.Errorf("no response within %s", probeLimit)

// Prober tracks hung probes. A server probes a failed disk every few seconds, and would otherwise accumulate processes that
// cannot exit. The zero value is ready for use.
type Prober struct{ hanging sync.Map }

// probeKey is a directory and the mount table. If the table changes, the path may lead to another disk.
type probeKey struct{ dir, mounts string }

// ProbeDisk returns an error if the disk of a directory does not respond within probeLimit. Any
// other failure is left to the start, which can explain it.
//
// The disk is called by a child process, because a call that hangs cannot be interrupted, not
// even by SIGKILL. The server itself could then not end, and would keep its locks and ports.
func (p *Prober) ProbeDisk(dir string) error {
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // other systems lack it
	key := probeKey{dir, string(mounts)}
	if _, hangs := p.hanging.Load(key); hangs {
		return errNoResponse
	}
	exe, err := os.Executable()
	if err != nil {
		return nil
	}
	child := exec.Command(exe, "probe", dir)
	if child.Start() != nil {
		return nil
	}
	ended := make(chan struct{})
	go func() {
		_ = child.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case <-time.After(probeLimit):
		_ = child.Process.Kill() // it ends when the disk responds
		p.hanging.Store(key, true)
		go func() { <-ended; p.hanging.Delete(key) }()
		return errNoResponse
	}
}
