package census

import (
	"math"
	"runtime"
	"strings"
)

// HeapPath is where the admin listener serves a Heap as JSON.
const HeapPath = "/v1/census/heap"

// HeapSampling is the runtime.MemProfileRate with which a Heap of 30 MiB is off by about 1 MiB.
const HeapSampling = 32 << 10

// heapDepth is the number of functions that name an allocation.
const heapDepth = 5

// Heap has the live bytes by the functions that have allocated them, innermost first.
type Heap map[string]int64

// ReadHeap collects the garbage, and estimates the Heap from the runtime's samples.
func ReadHeap() Heap {
	runtime.GC()
	runtime.GC() // a pool keeps its buffers for two collections
	var records []runtime.MemProfileRecord
	count, fits := runtime.MemProfile(nil, false)
	for !fits {
		records = make([]runtime.MemProfileRecord, 2*count)
		count, fits = runtime.MemProfile(records, false)
	}
	heap := Heap{}
	for _, r := range records[:count] {
		if r.InUseObjects() == 0 {
			continue
		}
		size := float64(r.InUseBytes()) / float64(r.InUseObjects())
		chance := 1 - math.Exp(-size/float64(runtime.MemProfileRate))
		heap[functionsOf(r.Stack(), heapDepth)] += int64(float64(r.InUseBytes()) / chance)
	}
	return heap
}

func functionsOf(stack []uintptr, depth int) string {
	var names []string
	frames := runtime.CallersFrames(stack)
	for more := true; more && len(names) < depth; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if !strings.Contains(frame.Function, "runtime") {
			names = append(names, frame.Function[strings.LastIndex(frame.Function, "/")+1:])
		}
	}
	return strings.Join(names, " < ")
}
