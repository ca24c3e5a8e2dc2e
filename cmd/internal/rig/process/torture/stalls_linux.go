package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// All disks of a cluster are files on one real disk. If that stalls, all writes wait, and two stalls can decide the p99 of a
// minute. A probe outside the cluster records them, so that a report can explain a missed goal. Verdicts do not use them,
// because the cluster's own writes could cause a stall.

const (
	syncEvery = 50 * time.Millisecond
	minStall  = 80 * time.Millisecond
)

// stall is a period in which a sync of one block did not return.
type stall struct{ from, to time.Time }

// recordStalls returns the stalls of a directory's disk while f runs.
func recordStalls(ctx context.Context, dir string, f func() error) (stalls []stall, err error) {
	file, err := os.CreateTemp(dir, "probe")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	ctx, stop := context.WithCancel(ctx)
	probed := make(chan error)
	go func() {
		var err error
		stalls, err = probeDisk(ctx, file)
		probed <- err
	}()
	err = f()
	stop()
	err = errors.Join(err, <-probed)
	return stalls, err
}

func probeDisk(ctx context.Context, file *os.File) (stalls []stall, err error) {
	for ctx.Err() == nil && err == nil {
		harness.Sleep(ctx, syncEvery)
		began := time.Now()
		if _, err = file.WriteAt([]byte{1}, 0); err == nil {
			err = syscall.Fdatasync(int(file.Fd()))
		}
		if time.Since(began) >= minStall {
			stalls = append(stalls, stall{began, time.Now()})
		}
	}
	return stalls, err
}

// outsideStalls removes the operations that overlap a stall.
func outsideStalls(ops []load.Operation, stalls []stall) []load.Operation {
	return slices.DeleteFunc(ops, func(op load.Operation) bool {
		return slices.ContainsFunc(stalls, func(s stall) bool { return op.Start.Before(s.to) && op.Start.Add(op.Took).After(s.from) })
	})
}

// cpuTimes holds CPU ticks since boot. Steal time is time that the hypervisor gave to other guests. It delays requests too.
type cpuTimes struct{ total, steal int64 }

// readCPUTimes returns zero if the kernel does not report the times.
func readCPUTimes() cpuTimes {
	stat, _ := os.ReadFile("/proc/stat")
	return parseCPUTimes(string(stat))
}

func parseCPUTimes(stat string) cpuTimes {
	var user, nice, system, idle, ioWait, irq, softIRQ, steal int64
	if _, err := fmt.Sscanf(stat, "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &ioWait, &irq, &softIRQ, &steal); err != nil {
		return cpuTimes{}
	}
	return cpuTimes{total: user + nice + system + idle + ioWait + irq + softIRQ + steal, steal: steal}
}

// stealPercentSince returns the share of steal time.
func (t cpuTimes) stealPercentSince(earlier cpuTimes) float64 {
	return 100 * float64(t.steal-earlier.steal) / float64(max(t.total-earlier.total, 1))
}
