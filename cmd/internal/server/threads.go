package server

import (
	"os"
	"runtime"

	"catena/chain"
)

// minProcs is the minimum GOMAXPROCS of a process that serves S3. Go lets a goroutine run for 10 ms, while those in its queue wait.
// On two cores, one large upload and the garbage collector can delay each step of a small request. With spare threads,
// the kernel shares the cores instead, and it prefers threads that have just woken up.
const minProcs = 4

// raiseMaxProcs raises GOMAXPROCS on a small machine.
func raiseMaxProcs(roles chain.Roles) {
	current := runtime.GOMAXPROCS(0)
	if n := maxProcsFor(roles, current, runtime.NumCPU(), os.Getenv("GOMAXPROCS")); n != current {
		runtime.GOMAXPROCS(n)
	}
}

// maxProcsFor returns the GOMAXPROCS to use. It obeys the environment variable. Without that, a value below the number of cores
// comes from the CPU limit of a container. More threads would exhaust the quota early, and the kernel would throttle the process.
// Other roles keep the default, because spare threads cost CPU time: each message can wake one.
func maxProcsFor(roles chain.Roles, current, cores int, variable string) int {
	if variable != "" || current < cores || !roles.HasAny(chain.RoleGateway) {
		return current
	}
	return max(current, minProcs)
}
