package disklife

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/stretchr/testify/require"
)

// This file checks "fits" and "survives" by filling the disks and by taking them away.

// slackPerDisk is how far the room may be off for each disk below 8 GiB, if that is more than a tenth in all.
// A store takes its space in segments of twice this size.
const slackPerDisk = 32 << 20

// checkFits fills a copy of the server, and compares that with the room that the status names.
func (l *life) checkFits() {
	if room, isClaimed := l.claimedRoom(); isClaimed {
		l.onCopy(func() {
			l.start()
			l.settle()
			l.fillAndCompare(room)
		})
	}
}

func (l *life) fillAndCompare(room int64) {
	fits, slack := l.fillUp(), int64(0)
	for _, d := range l.working() {
		if d.mib < 8<<10 {
			slack += slackPerDisk
		}
	}
	l.note("  check: room for about %d MiB, and %d MiB fit", room>>20, fits>>20)
	require.InDelta(l.t, fits>>20, room>>20, float64(max(fits/10, slack)>>20), "the MiB that fit, and the room that the status named")
	l.plainStatus()
}

// fillUp writes large files until one is refused, and returns their size. It records none of them.
func (l *life) fillUp() int64 {
	body := make([]byte, largeSize)
	var keys, stored atomic.Int64
	nextPath := func() string { return fmt.Sprint(plainBucket, "/fill-", keys.Add(1)) }
	var writers sync.WaitGroup
	for range 3 {
		writers.Go(func() {
			for l.gateway().Put(l.ctx, nextPath(), body) == nil {
				stored.Add(largeSize)
			}
		})
	}
	writers.Wait()
	for { // a single writer judges the errors, and competes with no other for the last room
		if _, _, fits := l.send(http.MethodPut, "/"+nextPath(), body); !fits {
			return stored.Load()
		}
		stored.Add(largeSize)
	}
}

// checkSurvives takes as many disks from a copy of the server as the status allows, and reads every file.
func (l *life) checkSurvives() {
	survived, served := l.claimedLosses()
	if survived == 0 {
		return
	}
	lost := l.working()
	require.Less(l.t, survived, len(lost), "no file survives the loss of all disks")
	l.rng.Shuffle(len(lost), func(i, j int) { lost[i], lost[j] = lost[j], lost[i] })
	way := pick(l, []string{"serve", "serve", "export", "recover"})
	if way == "serve" && served == 0 {
		way = "export"
	}
	if lost = lost[:survived]; way == "serve" {
		lost = lost[:served]
	}
	l.note("  check: lose %v of a copy, and %s", lost, way)
	l.onCopy(func() {
		for _, d := range lost {
			l.destroy(d)
		}
		if way == "export" {
			l.exportFiles()
			return
		}
		if way == "recover" { // the witness is lost too
			l.destroy(l.system)
			l.format(l.system, l.system.shape)
			l.run("recover --yes --state-dir %s %s", l.opts.StateDir, strings.Join(dirsOf(l.working()), " "))
		}
		l.start()
		l.readFiles()
	})
}

// checkIntact checks the files of the running server. `catena fsck` cannot be clean while a disk is missing.
func (l *life) checkIntact(isBlocked bool) {
	l.readFiles()
	if !isBlocked && slices.Equal(l.disks, l.working()) {
		l.run("fsck --quick --full-speed")
	}
}
