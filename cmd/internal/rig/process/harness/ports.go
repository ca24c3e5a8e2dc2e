package harness

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
)

// The ports lie below those that systems give to outgoing connections, so only other tests compete for them.
const firstPort, portCount = 12000, 20000

// FreeAddr returns a loopback address with a free port. The port stays reserved until this process ends, so
// no other test takes it before a server starts, or while it restarts.
func FreeAddr() (string, error) {
	for range portCount {
		port := firstPort + int((portOffset+portsTried.Add(1))%portCount)
		reserved, err := reservePort(port)
		if err != nil {
			return "", fmt.Errorf("harness: reserve port %d: %w", port, err)
		}
		if !reserved {
			continue
		}
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			return l.Addr().String(), l.Close()
		}
	}
	return "", errors.New("harness: no free port")
}

var (
	// portOffset avoids the ports of a process that has just ended, whose servers may still run.
	portOffset = rand.Uint32N(portCount)
	portsTried atomic.Uint32
)

// portLocks returns the file in which the user's processes lock one byte for each of their ports. Closing it
// would release the locks.
var portLocks = sync.OnceValues(func() (*os.File, error) {
	path := filepath.Join(os.TempDir(), fmt.Sprintf("catena-ports-%d.lock", os.Getuid()))
	return os.OpenFile(path, os.O_CREATE|os.O_WRONLY|syscall.O_NOFOLLOW, 0o600)
})

// reservePort reserves a port for this process. It returns false if another process has done so.
func reservePort(port int) (bool, error) {
	f, err := portLocks()
	if err != nil {
		return false, err
	}
	err = syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK, Start: int64(port), Len: 1})
	if errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EACCES) {
		return false, nil
	}
	return err == nil, err
}
