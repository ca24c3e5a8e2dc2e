package edge

import "runtime"

// A client with a thousand connections can keep as many goroutines runnable. Each step of any other request then waits
// for all of them, and a PUT of 1 MiB has about a hundred steps. So only a few requests are authenticated at the same
// time, and client networks take turns. The others wait without being runnable. That also limits how many requests are
// runnable later, since each has to be authenticated first.

// newArrivalBudget returns the budget for requests that are being authenticated, and for input of TLS connections that is
// being decrypted. One network can use half of it, which is still enough to keep all processors busy.
func newArrivalBudget() *budget {
	n := int64(4 * Processors())
	b := newBudget(n, n/2)
	b.inOrder = true
	return b
}

// Processors returns the number of goroutines that can run in parallel. GOMAXPROCS may exceed the number of cores.
func Processors() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) }
