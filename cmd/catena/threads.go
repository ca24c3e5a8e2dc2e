package main

import (
	"os"
	"runtime"
)

// minThreads is the least GOMAXPROCS of a server. Go lets a goroutine run for 10 ms, while those in its thread's queue wait.
// On two cores, one large upload and the garbage collector would so delay each step of a small request. With spare threads,
// the kernel shares the cores instead, and it prefers threads that have just woken up.
const minThreads = 4

// addSpareThreads raises GOMAXPROCS on a small machine, unless the environment sets it.
func addSpareThreads() {
	current := runtime.GOMAXPROCS(0)
	if n := threadsFor(current, runtime.NumCPU()); n != current && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(n)
	}
}

// threadsFor returns the GOMAXPROCS to use instead of Go's default. A default below the number of cores comes from the CPU
// limit of a container. More threads would use that up early in each period, and then all of them would be paused.
func threadsFor(byDefault, cores int) int {
	if byDefault < cores {
		return byDefault
	}
	return max(byDefault, minThreads)
}
