package datadir

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// mountStyle is a way to give a server its disks. It returns the i-th DIR with its disk mounted, and without.
type mountStyle func(i int) (path string, mounted, forgotten Mount)

// onHost names the folder sub in the mount points below /mnt, which is on the file system parent.
func onHost(sub string, parent Mount) mountStyle {
	return func(i int) (string, Mount, Mount) {
		point := fmt.Sprint("/mnt/d", i)
		path, bare := point+sub, parent
		bare.Inner = filepath.Join("/", strings.TrimPrefix(path, parent.Point))
		return path, Mount{Point: point, Inner: filepath.Join("/", sub), FS: point}, bare
	}
}

// inContainer binds the DIRs of onHost. The container knows the host's file system only if its state directory is a volume.
func inContainer(sub string, hasState bool) mountStyle {
	return func(i int) (string, Mount, Mount) {
		_, mounted, forgotten := onHost(sub, Mount{Point: "/", FS: "host", System: hasState})(i)
		path := fmt.Sprint("/data", i)
		mounted.Point, forgotten.Point = path, path
		return path, mounted, forgotten
	}
}

func TestAFirstStartNamesExactlyTheForgottenMounts(t *testing.T) {
	for name, style := range map[string]mountStyle{
		"mount points":                 onHost("", onRoot("/", "")),
		"folders of mounts":            onHost("/catena/data", onRoot("/", "")),
		"mount points on another disk": onHost("", Mount{Point: "/mnt", FS: "mnt"}),
		"mount points in memory":       onHost("", Mount{Point: "/mnt", FS: "tmpfs", InMemory: true}),
		"bind mounts":                  inContainer("", true),
		"bind mounts of folders":       inContainer("/data", true),
		"bind mounts without /state":   inContainer("", false),
		"folders without /state":       inContainer("/minio", false),
		"volumes that are not declared": func(i int) (string, Mount, Mount) {
			path := fmt.Sprint("/data", i)
			return path, Mount{Point: path, Inner: "/var/lib/docker/volumes" + path + "/_data", FS: "host"}, onRoot("/", path)
		},
	} {
		t.Run(name, func(t *testing.T) {
			const dirs = 4
			for isMounted := range 1 << dirs {
				var found []DirState
				var forgotten []string
				for i := range dirs {
					path, mounted, bare := style(i)
					d := DirState{Path: path, State: Empty, Mount: mounted}
					if isMounted>>i&1 == 0 {
						d.Mount, d.State = bare, []State{Empty, Missing}[i%2]
						forgotten = append(forgotten, path)
					}
					found = append(found, d)
				}
				for _, joins := range []bool{false, true} {
					checkFirstStart(t, found, forgotten, joins)
				}
			}
		})
	}
}

func checkFirstStart(t *testing.T, found []DirState, forgotten []string, joins bool) {
	o := opts()
	o.Joins = joins
	_, err := Decide(found, o)
	if len(forgotten) == 0 || len(forgotten) == len(found) { // directories on one disk are a trial
		require.NoError(t, err)
		return
	}
	require.Error(t, err, forgotten)
	require.Equal(t, len(forgotten), strings.Count(err.Error(), " is not mounted"), err)
	for _, path := range forgotten {
		_, err = Decide(found, o)
		require.ErrorContains(t, err, path+" is not mounted")
		require.ErrorContains(t, err, "--new-store "+path)
		o.NewStores = append(o.NewStores, path)
	}
	p, err := Decide(found, o)
	require.NoError(t, err)
	require.Len(t, p.Use, len(found))
}

func TestAFirstStartAcceptsDisksThatAreMountedInDifferentWays(t *testing.T) {
	for name, d := range map[string]DirState{
		"a folder deep in a disk":           {Path: "/d2/a/b/c", Mount: Mount{Point: "/d2", Inner: "/a/b/c", FS: "b"}},
		"a link to such a folder":           {Path: "/srv/link", Mount: Mount{Point: "/d2", Inner: "/a/b/c", FS: "b"}},
		"a subvolume":                       {Path: "/d2", Mount: Mount{Point: "/d2", Inner: "/@data", FS: "b"}},
		"a bind mount of a folder":          {Path: "/d2", Mount: Mount{Point: "/d2", Inner: "/catena", FS: "b"}},
		"the disk with the state directory": {Path: "/d2/data", Mount: Mount{Point: "/d2", Inner: "/data", FS: "b", System: true}},
		"a file system without an id":       {Path: "/d2", Mount: Mount{Point: "/d2", Inner: "/"}},
	} {
		d.State = Empty
		_, err := Decide([]DirState{on(disk(1), is(1, Empty)), d}, opts())
		require.NoError(t, err, name)
	}
}
