package disklife

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
)

// This file checks "fits" and "survives" by filling the disks and by taking them away.

// The room may be off by a tenth. If that is more, it may be off by this much space on each disk below 8 GiB. A store counts its open and
// spare segments of 64 MiB as used, although files still fit there, so the status may promise too little by more than it may promise too much.
const slackAbove, slackBelow = 64 << 20, 192 << 20

// slackOnSSD is the space that a small SSD keeps for the index. The status never promises it, but chunks take a part before their
// chains learn of the limit.
const slackOnSSD = 256 << 20

// checkFits fills a copy of the server, and compares that with the room that the status names.
func (l *life) checkFits() {
	l.awaitReleases()
	if room, isClaimed := l.claimedRoom(); isClaimed {
		l.onCopy(func() {
			l.start()
			l.settle()
			l.fillAndCompare(room)
		})
	}
}

// awaitReleases waits until deleted files have freed their space, and the room includes it. The status does not promise it
// earlier, but a fill would take it.
func (l *life) awaitReleases() {
	const reportTime = 20 * time.Second // a store frees the space, measures its replicas, and then reports them to the masters
	isReleasing := func(s adminapi.Store) bool { return s.Serves() && s.Space != nil && s.Space.Releasing > 0 }
	lastSeen := time.Now()
	require.NoError(l.t, l.server.Poll(l.ctx, "deleted files have freed their space", patience, func(context.Context) error {
		if slices.ContainsFunc(l.status().Stores, isReleasing) {
			lastSeen = time.Now()
		}
		if time.Since(lastSeen) < reportTime {
			return errors.New("a store has had their chunks just now")
		}
		return nil
	}))
}

func (l *life) fillAndCompare(room int64) {
	usable, fits := l.status().Usable, l.fillUp()
	var slack int64
	for _, d := range l.working() {
		slack += slackOf(d, room > fits) * largeSize / usable.DiskBytes(largeSize)
	}
	allowed := max(fits/10, slack)
	l.note("  check: room for about %d MiB, and %d MiB fit; they may differ by %d MiB", room>>20, fits>>20, allowed>>20)
	l.expect(max(fits-room, room-fits) <= allowed, l.plainStatus(), "the room is off by %d MiB", (room-fits)>>20)
}

// slackOf returns the space of a disk by which the room may be off.
func slackOf(d *disk, promisesTooMuch bool) int64 {
	switch {
	case d.mib >= 8<<10:
		return 0
	case promisesTooMuch:
		return slackAbove
	case d.class == "ssd":
		return slackBelow + slackOnSSD
	}
	return slackBelow
}

// fillUp writes large files until the disks are full, and returns their size. It records none of them.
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
	for hasWaited := false; ; { // a single writer judges the errors, and competes with no other for the last room
		if _, _, fits := l.send(http.MethodPut, "/"+nextPath(), body); fits {
			stored.Add(largeSize)
			hasWaited = false
			continue
		}
		if hasWaited || !l.mayGetRoom() {
			return stored.Load()
		}
		hasWaited = retry.Pause(l.ctx, 12*time.Second)
	}
}

// mayGetRoom reports whether a refused file may fit soon. Moves free space, and a disk counts as full for ten more seconds once it has room again.
func (l *life) mayGetRoom() bool {
	room, _ := l.claimedRoom()
	st := l.status()
	hasRoomAgain := func(s adminapi.Store) bool { return s.Full && s.Space != nil && s.Space.Free >= largeSize }
	return room >= largeSize || st.Copies != nil || slices.ContainsFunc(st.Stores, hasRoomAgain)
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
			require.NoError(l.t, os.RemoveAll(l.opts.StateDir))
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
