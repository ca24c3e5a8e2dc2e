package server

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/datadir"
)

func TestWhichStateDirectoriesAreWitnesses(t *testing.T) {
	on := func(path, fs, disk string) place {
		return place{path: path, disk: disk, mount: datadir.Mount{Point: path, Inner: "/", FS: fs}}
	}
	volume := func(path, inner string) place {
		return place{path: path, disk: "8:0", mount: datadir.Mount{Point: path, Inner: inner, FS: "host"}}
	}
	named := func(path string) place { return volume(path, "/var/lib/docker/volumes/catena_"+path[1:]+"/_data") }
	anonymous := func(path string) place {
		return volume(path, "/var/lib/docker/volumes/"+strings.Repeat("ab", 32)+"/_data")
	}
	inMemory := func(path string) place {
		return place{path: path, mount: datadir.Mount{Point: path, FS: path, InMemory: true}}
	}
	disks := []place{on("/d1", "a", "8:16"), on("/d2", "b", "8:32")}
	for name, c := range map[string]struct {
		state place
		dirs  []place
		want  string
	}{
		"a disk of its own":                   {state: on("/s", "root", "8:0"), dirs: disks},
		"the disk of all directories":         {state: on("/s", "a", "8:16"), dirs: []place{on("/d1", "a", "8:16"), on("/d2", "c", "8:16")}},
		"named volumes on one disk":           {state: named("/state"), dirs: []place{named("/d1"), named("/d2")}},
		"a named volume, and disks":           {state: named("/state"), dirs: disks},
		"only volumes without names":          {state: anonymous("/state"), dirs: []place{anonymous("/d1"), anonymous("/d2")}},
		"everything in memory":                {state: inMemory("/s"), dirs: []place{inMemory("/d1"), inMemory("/d2")}},
		"the file system of one directory":    {state: on("/s", "a", ""), dirs: disks, want: "is on the disk of /d1"},
		"a partition beside one directory":    {state: on("/s", "root", "8:32"), dirs: disks, want: "is on the disk of /d2"},
		"memory, and disks":                   {state: inMemory("/s"), dirs: disks, want: "is in memory"},
		"a volume without a name, and disks":  {state: anonymous("/state"), dirs: disks, want: "without a name"},
		"an emptyDir":                         {state: volume("/state", "/pods/1/volumes/kubernetes.io~empty-dir/state"), dirs: disks, want: "is an emptyDir"},
		"the image's directory, in its layer": {state: place{path: "/state", mount: datadir.Mount{Point: "/", FS: "layer"}}, dirs: disks, want: "is not a volume"},
	} {
		t.Run(name, func(t *testing.T) {
			err := checkWitnessPlace(c.state, c.dirs, true)
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.want)
			volume, lacksVolume := errors.AsType[datadir.VolumeError](err)
			require.Equal(t, c.want == "without a name" || c.want == "is not a volume", lacksVolume)
			if lacksVolume {
				require.Equal(t, "catena-state:/state", volume.Volume())
				require.ErrorContains(t, err, "`- catena-state:/state` to the volumes of the service, and `catena-state:` to")
			}
		})
	}
}
