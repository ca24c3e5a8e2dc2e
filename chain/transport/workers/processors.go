package workers

import "runtime"

// Processors returns the number of goroutines that can really run at once. GOMAXPROCS may exceed the number of cores.
func Processors() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) }
