package census

import "runtime"

// GoroutinesPath is where the admin listener serves Goroutines as JSON.
const GoroutinesPath = "/v1/census/goroutines"

// Goroutines has the number of goroutines by the functions on their stacks, innermost first.
type Goroutines map[string]int

// Total returns the number of all goroutines.
func (g Goroutines) Total() (total int) {
	for _, count := range g {
		total += count
	}
	return total
}

// ReadGoroutines counts the goroutines of this process.
func ReadGoroutines() Goroutines {
	var records []runtime.StackRecord
	count, fits := runtime.GoroutineProfile(nil)
	for !fits {
		records = make([]runtime.StackRecord, 2*count)
		count, fits = runtime.GoroutineProfile(records)
	}
	all := Goroutines{}
	for _, r := range records[:count] {
		all[functionsOf(r.Stack(), len(r.Stack0))]++
	}
	return all
}
