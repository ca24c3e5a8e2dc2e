package disklife

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
)

// smallestMiB leaves about 300 MiB beside a store's reserve and log.
const smallestMiB, maxDisks = 768, 8

func (l *life) randomShape() shape {
	if l.rng.IntN(6) == 0 {
		return ssd(pick(l, []int64{smallestMiB, 896}))
	}
	return hdd(pick(l, []int64{smallestMiB, 896, 1024, 1024, 1280, 1536}))
}

// randomStep takes one of the steps that are possible.
func (l *life) randomStep() {
	survived, _ := l.claimedLosses()
	var steps []func()
	offer := func(weight int, isPossible bool, step func()) {
		if isPossible {
			steps = append(steps, slices.Repeat([]func(){step}, weight)...)
		}
	}
	offer(1, true, l.useFiles)
	offer(2, true, func() { l.fill(pick(l, []int64{40, 70, 100})) })
	offer(1, true, func() { l.restart(l.rng.IntN(2) == 0) })
	offer(3, len(l.disks) < maxDisks, func() { l.add(l.randomShape(), l.rng.IntN(2) == 0) })
	offer(2, survived > 0, func() { l.lose(pick(l, l.working())) })
	offer(2, survived > 0, func() { l.swap(pick(l, l.working()), l.randomShape()) })
	offer(1, true, func() { l.replace(pick(l, l.working()), l.randomShape()) })
	offer(3, len(l.disks) > 1, func() { l.remove(pick(l, l.disks)) })
	offer(2, true, func() { l.protect(l.rng.IntN(4)) })
	offer(3, l.status().Layout.IsBetter, l.applyAdvice)
	pick(l, steps)()
}

func (l *life) useFiles() {
	l.note("delete, complete and write files")
	l.deleteFiles()
	l.endUploads()
	l.writeFiles(12)
}

// fill writes large files into a share of the room. With 100 percent, it goes on until one is refused.
func (l *life) fill(percent int64) {
	room, _ := l.claimedRoom()
	l.note("fill %d%% of %d MiB", percent, room>>20)
	for left := room * percent / 100; left > 0 || percent == 100; left -= largeSize {
		if !l.put(l.newFile(plainBucket, largeSize)) {
			return
		}
	}
}

func (l *life) restart(kills bool) {
	if kills {
		l.note("kill the server, and start it")
		l.kill()
	} else {
		l.note("restart the server")
		l.stop()
	}
	l.start()
}

// change runs a command that changes the layout, and reports whether it was accepted. What is accepted must end, and a refusal must change nothing.
func (l *life) change(format string, args ...any) bool {
	before := l.status()
	l.note("catena "+format, args...)
	out, err := l.try(format, args...)
	if err != nil {
		_, reason, isRefusal := strings.Cut(err.Error(), "catena: ")
		require.True(l.t, isRefusal, "%v", err)
		l.note("  %s", strings.TrimSpace(reason))
		require.Equal(l.t, settingsOf(before), settingsOf(l.status()), "a refused command has changed something")
		return false
	}
	l.lastOutput = out
	// A new disk may be only one of several steps around an obstacle.
	l.mustEnd = obstacleOf(before) == nil || strings.HasPrefix(format, "layout apply")
	l.disturb()
	return true
}

// disturb lets clients and faults meet the move that has just begun.
func (l *life) disturb() {
	fault, pause := l.rng.IntN(4), time.Duration(l.rng.IntN(3000))*time.Millisecond
	if obstacleOf(l.status()) == nil && l.hasRoomToSpare() {
		l.writeFiles(4)
	}
	if fault < 2 {
		retry.Pause(l.ctx, pause)
		l.restart(fault == 0)
	}
}

// hasRoomToSpare reports whether a few more files cannot be the reason why a move does not end.
func (l *life) hasRoomToSpare() bool {
	st := l.status()
	return st.Layout != nil && st.Layout.Present.Free > 128<<20
}

func (l *life) add(s shape, applies bool) {
	d, flags := l.newDisk(s), ""
	if applies {
		flags = " --apply"
	}
	l.note("mount %s, %s", d, s)
	l.disks = append(l.disks, d)
	require.True(l.t, l.change("store add %s --class %s%s", d.dir, s.class, flags), "an empty disk was refused")
}

// lose destroys a disk, under the running server or while it is stopped.
func (l *life) lose(d *disk) {
	if l.rng.IntN(2) == 0 {
		l.note("lose %s while the server is stopped", d)
		l.stop()
		l.destroy(d)
		l.start()
	} else {
		l.note("lose %s", d)
		l.destroy(d)
	}
	l.awaitStore(d, false)
}

func (l *life) awaitStore(d *disk, serves bool) {
	require.NoError(l.t, l.server.Poll(l.ctx, fmt.Sprint("the status has noticed ", d), patience, func(context.Context) error {
		if s := storeOf(l.status(), d); serves != (s != nil && s.Serves()) {
			return fmt.Errorf("its store is %+v", s)
		}
		return nil
	}))
}

// swap mounts an empty disk in the place of another, which it first loses. No command can refuse that.
func (l *life) swap(d *disk, s shape) {
	if d.fs != nil {
		l.lose(d)
	}
	s.class = d.class // the command line names it
	l.note("mount a new %s at %s", s, d)
	l.format(d, s)
	l.awaitStore(d, true)
}

// replace moves the files of a working disk to a new one, and reports whether that was accepted.
func (l *life) replace(old *disk, s shape) bool {
	d := l.newDisk(s)
	l.note("mount %s, %s", d, s)
	isAccepted := l.change("store replace %s %s --class %s", old.dir, d.dir, s.class)
	if !isAccepted {
		l.forget(d)
		return false
	}
	l.disks, l.leaving = append(l.disks, d), append(l.leaving, old)
	return true
}

// remove does without a disk. If the rest are too few for the protection, the operator lowers that.
func (l *life) remove(d *disk) bool {
	flags, left := "", len(l.working())
	if d.fs != nil {
		left--
	}
	if l.status().Factor > left {
		flags = surviveFlags(left - 1)
	}
	isAccepted := l.change("layout apply --without %s%s", d.dir, flags)
	if isAccepted {
		l.leaving = append(l.leaving, d)
	}
	require.True(l.t, isAccepted || !l.surelyFits(left), "the files fit on each of the remaining disks")
	return isAccepted
}

func surviveFlags(losses int) string {
	if losses == 0 {
		return " --survive 0 --i-accept-data-loss"
	}
	return fmt.Sprint(" --survive ", losses)
}

func (l *life) protect(losses int) {
	isAccepted := l.change("layout apply%s", surviveFlags(losses))
	if losses >= len(l.working()) {
		require.False(l.t, isAccepted, "no file survives the loss of all disks")
		return
	}
	require.True(l.t, isAccepted || !l.surelyFits(len(l.disks)), "the files fit on each disk")
	if isAccepted {
		l.wantedLosses = losses
	}
}

// surelyFits reports whether all of this many disks work, and the smallest possible one holds all files twice.
// An SSD below 1 GiB may hold none, because it keeps 256 MiB for the index.
func (l *life) surelyFits(disks int) bool {
	hasSmallSSD := slices.ContainsFunc(l.disks, func(d *disk) bool { return d.class == "ssd" && d.mib < 1024 })
	return disks > 0 && !hasSmallSSD && slices.Equal(l.disks, l.working()) && l.size() < 64<<20 && len(l.uploads) < 4
}

func (l *life) applyAdvice() {
	l.run("layout")
	require.True(l.t, l.change("layout apply"), "the advised layout was refused")
}

// follow does what the remedy of an obstacle says.
func (l *life) follow(o adminapi.Obstacle) {
	st := l.status()
	named := slices.IndexFunc(l.disks, func(d *disk) bool { s := storeOf(st, d); return s != nil && s.ID == o.Store })
	lost := slices.IndexFunc(l.disks, func(d *disk) bool { return d.fs == nil })
	switch {
	case o.Kind == "disk_too_small":
		require.GreaterOrEqual(l.t, named, 0, "the obstacle names no disk: %+v", o)
		// The size in the advice is that of the file system, which is up to a tenth smaller than its image.
		require.True(l.t, l.replace(l.disks[named], hdd(o.Needs>>20*10/9+1)), "a disk of the advised size was refused")
	case o.Kind == "no_room" && l.rng.IntN(2) == 0:
		l.note("delete files")
		l.deleteFiles()
	case lost >= 0 && l.rng.IntN(2) == 0 && l.remove(l.disks[lost]):
	case lost >= 0:
		l.swap(l.disks[lost], hdd(1536))
	default:
		l.add(hdd(1536), false)
	}
}
