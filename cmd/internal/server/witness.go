package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/node/datadir"
)

// This file decides whether the state directory can be the witness of a server: see package datadir.

// imageStateDir is the state directory of the container images.
const imageStateDir = "/state"

// place is what decides whether two directories are lost together.
type place struct {
	path  string
	mount datadir.Mount
	// disk is device.disk.
	disk string
}

func (p place) sharesDiskWith(o place) bool {
	return p.disk != "" && p.disk == o.disk || p.mount.FS != "" && p.mount.FS == o.mount.FS
}

// anonymousVolume matches the path of a volume without a name in the file system of Docker or Podman.
var anonymousVolume = regexp.MustCompile(`/volumes/[0-9a-f]{64}/_data(/|$)`)

// whyTemporary returns when a directory is lost although its disk works, with the remedy for a state directory, or nil.
func (p place) whyTemporary(inContainer bool) error {
	switch {
	case inContainer && p.path == imageStateDir && p.mount.Point == "/":
		return datadir.VolumeError{Dir: p.path, Cause: "is not a volume, so it is lost with the container"}
	case anonymousVolume.MatchString(p.mount.Inner):
		return datadir.VolumeError{Dir: p.path, Cause: "is a volume without a name, so a new container does not get it"}
	case strings.Contains(p.mount.Inner, "/kubernetes.io~empty-dir/"):
		return errors.New("is an emptyDir, so it is lost with the pod: mount a persistent volume there")
	case p.mount.InMemory:
		return errors.New("is in memory, so it is lost at a reboot: " + otherStateDir)
	}
	return nil
}

const otherStateDir = "set one on another disk with --state-dir"

// checkLasting returns an error if the state directory does not last as long as the data directories.
func checkLasting(state place, dirs []place, inContainer bool) error {
	lasts := func(d place) bool { return d.whyTemporary(inContainer) == nil }
	if why := state.whyTemporary(inContainer); why != nil && slices.ContainsFunc(dirs, lasts) {
		return fmt.Errorf("the state directory %s %w", state.path, why)
	}
	return nil
}

// checkWitnessPlace is like checkLasting, but also refuses a state directory that could vanish or return together with only some of them.
func checkWitnessPlace(state place, dirs []place, inContainer bool) error {
	if err := checkLasting(state, dirs, inContainer); err != nil {
		return err
	}
	var sharing []string
	for _, d := range dirs {
		if d.sharesDiskWith(state) {
			sharing = append(sharing, d.path)
		}
	}
	if len(sharing) > 0 && len(sharing) < len(dirs) {
		return fmt.Errorf("the state directory %s is on the disk of %s, and would be lost with it: %s", state.path, phrase.ShortList(sharing), otherStateDir)
	}
	return nil
}

// witnessState is what a server remembers for its witness. The zero value is ready for use.
type witnessState struct {
	// located sets place and placeErr. It touches the disk only once, because that may hang later.
	located  sync.Once
	place    place
	placeErr error
	// allowed reviews the witness when the feature level first allows one.
	allowed sync.Once
	// warned logs once that the state directory cannot be a witness.
	warned sync.Once
}

// statePlace returns the place of the state directory, or the one that it would have if it were created.
func statePlace(dir string) (place, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return place{}, err
	}
	mount, err := datadir.MountOf(dir)
	if err != nil {
		return place{}, fmt.Errorf("cannot use the state directory %s: %w: set another one with --state-dir", dir, err)
	}
	return place{path: dir, mount: mount, disk: cmp.Or(deviceOf(dir).disk, deviceOf(mount.Point).disk)}, nil
}

// reviewWitness begins, renews or retires the witness, and logs if the server has gained or lost it, or cannot have one.
func (srv *server) reviewWitness() {
	set := srv.Identity
	rec := set.Record()
	if rec.Shared {
		return
	}
	var dirs []place
	for _, s := range rec.Stores {
		if s.InUse() && !s.GivenUp { // the disk of an absent store is unknown, but its file system is recorded
			dirs = append(dirs, place{path: s.Path, mount: s.Mount, disk: srv.dirs.get(s.ID).device.disk})
		}
	}
	w := &srv.witness
	w.located.Do(func() { w.place, w.placeErr = statePlace(srv.Config.StateDir) })
	unsuitable := w.placeErr
	if unsuitable == nil {
		unsuitable = checkWitnessPlace(w.place, dirs, isInContainer())
	}
	_, had := set.Listed()
	if err := set.ReviewWitness(unsuitable); err != nil {
		srv.Log.Warn("cannot update the witness; will retry", "err", err)
	}
	why, _ := set.WitnessErrors()
	switch _, has := set.Listed(); {
	case has && why != nil:
		srv.idle.Use() // the next review decides, and must not wait for the daily check
	case has && !had:
		srv.Log.Info("state directory is the witness: the server needs no majority of its disks", "dir", srv.Config.StateDir)
	case had && !has && !errors.Is(why, datadir.ErrNeedsNoWitness):
		srv.Log.Warn("state directory is no longer the witness: the server needs a majority of its disks", "err", why)
	case !has && unsuitable != nil && errors.Is(why, unsuitable):
		w.warned.Do(func() { srv.Log.Warn("no witness: the server can stop if half of its disks fail", "err", why) })
	}
}

// The start waits at most witnessWait for the witness, and checks it every witnessPoll.
const (
	witnessWait = 10 * time.Second
	witnessPoll = 10 * time.Millisecond
)

// addWitnessWait adds a part that delays the gateway until a new witness lists the voters. Before that, a start needs all of them.
func (srv *server) addWitnessWait() {
	if p := srv.Identity.Plan(); p.Record.Shared || len(p.Current()) > 0 || len(p.Lost) > 0 || len(p.Use) < 2 {
		return
	}
	srv.Group.Add(rungroup.Part{
		Name: "witness",
		Start: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, witnessWait)
			defer cancel()
			if srv.WaitMap(ctx) == nil {
				srv.MarkFeature(srv.Map())
			}
			for ctx.Err() == nil && srv.awaitsListing() {
				time.Sleep(witnessPoll)
			}
			return nil
		},
		Stop: func(context.Context) error { return nil },
	})
}

// awaitsListing reports whether the witness lacks a recorded voter that runs.
func (srv *server) awaitsListing() bool {
	listed, hasWitness := srv.Identity.Listed()
	rec := srv.Identity.Record()
	return hasWitness && slices.ContainsFunc(rec.Voters(), func(id chain.StoreID) bool { return srv.Masters.RunsVoter(id) && !slices.Contains(listed, id) })
}
