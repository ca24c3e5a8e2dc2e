//go:build race

package clustersim

import "runtime"

// In Go 1.26, all timers of a bubble share one context of the race detector. It crashes if two threads fire timers at the
// same time, and a simulated cluster has hundreds. With one thread it still finds races, because it tracks
// synchronization and not timing.
func init() { runtime.GOMAXPROCS(1) }
