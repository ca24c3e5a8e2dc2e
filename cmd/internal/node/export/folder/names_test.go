package folder

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// firstPath returns the path of a target in an empty folder.
func firstPath(t Target) string {
	var names []string
	for _, e := range t.elements() {
		names = append(names, e.name(e.first))
	}
	return strings.Join(names, "/")
}

func FuzzPaths(f *testing.F) {
	f.Add("bucket", "a/b", "a/b/", "")
	f.Add("bucket", "../../x", "/x", "null")
	f.Add("..", "a//b", "a/\x00/b", "../v")
	f.Add(VersionsName, strings.Repeat("/", 1024), strings.Repeat("é", 512), "")
	f.Add("Export_Manifest.jsonl", "\xff", newElement("\xff").name(1), "")
	f.Fuzz(func(t *testing.T, bucket, a, b, version string) {
		target := Target{Bucket: bucket, Key: a, Version: version}
		for _, e := range slices.Concat(target.elements(), target.flatElements()) {
			for n := e.first; n < 4; n++ {
				name := e.name(n)
				require.True(t, fs.ValidPath(name) && name != "." && len(name) <= maxName && utf8.ValidString(name), name)
				require.False(t, strings.ContainsAny(name, "/\x00"), name)
				if n >= maxRefusals-1 {
					require.Regexp(t, `^[\w-]+~\w+(\.\w+)?$`, name)
				}
			}
		}
		path := firstPath(target)
		require.Less(t, len(path), maxPath+2*maxName)
		top, _, _ := strings.Cut(strings.ToLower(path), "/")
		require.Equal(t, version != "", slices.Contains([]string{ManifestName, VersionsName, workName}, top))
		require.Equal(t, a == b, path == firstPath(Target{Bucket: bucket, Key: b, Version: version}))
	})
}

func TestOrdinaryKeysKeepTheirNames(t *testing.T) {
	for _, key := range []string{"a", "2024/01/Ünï cödé (1).tar.gz", "100%25: a\\b?", ".hidden/..x", "backup~", ManifestName, strings.Repeat("x", maxName)} {
		require.Equal(t, "bucket/"+key, firstPath(Target{Bucket: "bucket", Key: key}))
	}
}

// windowsTree ignores case and trailing dots, and refuses some names and long paths.
type windowsTree struct{ *os.Root }

func (windowsTree) stored(name string) (string, error) {
	names := strings.Split(strings.ToLower(name), "/")
	for i, name := range names {
		base, _, _ := strings.Cut(name, ".")
		names[i] = strings.TrimRight(name, ". ")
		if name != "." && names[i] == "" || base == "con" || strings.ContainsAny(name, "<>:\"\\|?*\n") {
			return "", syscall.EINVAL
		}
	}
	if len(name) > 260 {
		return "", syscall.ENAMETOOLONG
	}
	return filepath.Join(append(names, ".")...), nil
}

func (w windowsTree) Lstat(name string) (fs.FileInfo, error) {
	name, err := w.stored(name)
	if err != nil {
		return nil, fs.ErrNotExist
	}
	return w.Root.Lstat(name)
}

func (w windowsTree) Mkdir(name string, perm fs.FileMode) error {
	name, err := w.stored(name)
	if err != nil {
		return err
	}
	return w.Root.Mkdir(name, perm)
}

func (w windowsTree) Rename(from, to string) error {
	to, err := w.stored(to)
	if err != nil {
		return err
	}
	return w.Root.Rename(from, to)
}

func (w windowsTree) Open(name string) (*os.File, error) {
	name, err := w.stored(name)
	if err != nil {
		return nil, err
	}
	return w.Root.Open(name)
}

func randomTarget(rng *rand.Rand) Target {
	names := []string{"", ".", "..", "a", "A", "a.", "b", "link", "old", "data", "con.txt", "x:y", "\x00", "\xff", strings.Repeat("n", 100), strings.Repeat("長", 100),
		newElement("..").name(1), ManifestName}
	var key []string
	for range 1 + rng.IntN(4) {
		key = append(key, names[rng.IntN(len(names))])
	}
	buckets := []string{"bucket", "bucket", "bucket", "link", "data", VersionsName, ".."}
	return Target{
		Bucket: buckets[rng.IntN(len(buckets))], Key: strings.Join(key, "/"),
		Version: []string{"", "", "", "a", "../v"}[rng.IntN(5)], IsParent: rng.IntN(9) == 0,
	}
}

func TestNoKeyEscapesOrOverwrites(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			top := t.TempDir()
			inside := filepath.Join(top, "folder")
			for _, dir := range []string{"outside", "folder/bucket", "folder/data"} {
				require.NoError(t, os.MkdirAll(filepath.Join(top, dir), 0o700))
			}
			for link, to := range map[string]string{"link": "../outside", "bucket/link": "../data", "bucket/b": "../../outside/new"} {
				require.NoError(t, os.Symlink(to, filepath.Join(inside, link)))
			}
			root, err := os.OpenRoot(inside)
			require.NoError(t, err)
			defer root.Close()
			data, err := root.Stat("data")
			require.NoError(t, err)
			p := placer{tree: root, avoided: []fs.FileInfo{data}}
			if seed%2 == 1 {
				p.tree = windowsTree{root}
			}

			want := map[string]string{"bucket/old": "00000"}
			require.NoError(t, root.WriteFile("bucket/old", []byte("00000"), 0o600))
			rng := rand.New(rand.NewPCG(seed, 0))
			for i := range 150 {
				content := fmt.Sprintf("%05d", i+1)
				require.NoError(t, root.WriteFile("new", []byte(content), 0o600))
				placed, err := p.place("new", randomTarget(rng))
				require.NoError(t, err)
				require.NotContains(t, want, placed)
				want[placed] = content
			}
			for name, content := range want {
				f, err := p.tree.Open(name)
				require.NoError(t, err)
				got := make([]byte, len(content))
				_, err = f.Read(got)
				require.NoError(t, err)
				require.NoError(t, f.Close())
				require.Equal(t, content, string(got), name)
			}
			for dir, entries := range map[string]int{".": 2, "outside": 0, "folder/data": 0} {
				found, err := os.ReadDir(filepath.Join(top, dir))
				require.NoError(t, err)
				require.Len(t, found, entries, dir)
			}
		})
	}
}

func TestEqualObjectsShareNoFile(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	defer root.Close()
	place := func(key string) string {
		require.NoError(t, root.WriteFile("new", []byte("same"), 0o600))
		placed, err := (&placer{tree: windowsTree{root}}).place("new", Target{Bucket: "bucket", Key: key})
		require.NoError(t, err)
		return placed
	}
	require.Equal(t, "bucket/a", place("a"))
	require.Contains(t, place("A"), "~")
	require.Equal(t, "bucket/a", place("a"), "an unrecorded file of the same key is taken over")
}
