package layout

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

var (
	fence    = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan = regexp.MustCompile("`[^`\n]*`")
	// link matches the target of an inline link or image, or of a link definition.
	link    = regexp.MustCompile(`(?m)(?:\]\(|^\[[^\]]+\]: +)([^)\s]+)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	// notInAnchor matches what GitHub drops from a heading to get its anchor: punctuation, and the targets of links.
	notInAnchor = regexp.MustCompile(`\]\([^)]*\)|[^\pL\pN _-]`)
	// pageName matches the path of a Markdown file, with an optional anchor.
	pageName = regexp.MustCompile(`[\w./-]*\w\.md\b(#[\w-]+)?`)
)

func TestLinksAndNamedPagesExist(t *testing.T) {
	tree := os.DirFS(root)
	for _, problem := range checkFiles(t, tree, brokenLinks, missingPages) {
		t.Error(problem)
	}
}

// deploy/package ships what this script copies, and deploy/packaging/check compares the real packages with it.
func TestLinksWorkInThePackages(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("needs bash")
	}
	dir := filepath.Join(t.TempDir(), "doc")
	out, err := exec.CommandContext(t.Context(), root+"/deploy/packaging/manual", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.FileExists(t, filepath.Join(dir, "docs/README.md"))
	require.NoFileExists(t, filepath.Join(dir, "cmd/catena/main.go"), "a link to a large folder puts all of it into the packages")
	for _, problem := range checkFiles(t, os.DirFS(dir), brokenLinks) {
		t.Error(problem)
	}
}

func TestTheIndexListsEveryPage(t *testing.T) {
	docs := os.DirFS(root + "/docs")
	index, err := fs.ReadFile(docs, "README.md")
	require.NoError(t, err)
	unlisted := func(_ fs.FS, file string, _ []byte) []string {
		if path.Ext(file) != ".md" || file == "README.md" || bytes.Contains(index, []byte("]("+file+")")) {
			return nil
		}
		return []string{file}
	}
	require.Empty(t, checkFiles(t, docs, unlisted), "add these pages to docs/README.md")
}

func TestBrokenLinksAreFound(t *testing.T) {
	tree := fstest.MapFS{
		"docs/a.md": {Data: []byte("# A disk's `size`\n## Twice\n## Twice\n```sh\n# Comment\n[x](fenced)\n```\n" +
			"[x](#a-disks-size) [x](a.md#twice-1) [x](../cmd) [x](https://example.com/b.md) `[x](span)`\n" +
			"[x](#comment) [`x`](b.md) [x](docs/a.md)\n[x]: c.md\n")},
		"cmd/a.go": {Data: []byte("// See docs/a.md#twice, ../docs/a.md, docs/a.md#once and b.md.")},
		"run":      {Data: []byte("#!/bin/sh\ncat docs/b.md")},
	}
	require.Equal(t, []string{
		"cmd/a.go names docs/a.md#once, which does not exist",
		"cmd/a.go names b.md, which does not exist",
		"docs/a.md links to #comment, which does not exist",
		"docs/a.md links to b.md, which does not exist",
		"docs/a.md links to docs/a.md, which does not exist",
		"docs/a.md links to c.md, which does not exist",
		"run names docs/b.md, which does not exist",
	}, checkFiles(t, tree, brokenLinks, missingPages))
}

// fileCheck returns the problems of one file of a tree.
type fileCheck func(tree fs.FS, file string, text []byte) (problems []string)

// checkFiles runs the checks on each file of a tree.
func checkFiles(t *testing.T, tree fs.FS, checks ...fileCheck) (problems []string) {
	require.NoError(t, fs.WalkDir(tree, ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			// A server may run in the tree. Its files are large, and may vanish.
			identity, err := fs.Stat(tree, path.Join(file, "identity"))
			if err == nil && !identity.IsDir() || d.Name() == ".git" || d.Name() == "testdata" || file == "dist" {
				return fs.SkipDir
			}
			return nil
		}
		if !d.Type().IsRegular() || d.Name() == "links_test.go" {
			return nil
		}
		text, err := fs.ReadFile(tree, file)
		if err != nil {
			return err
		}
		for _, check := range checks {
			problems = append(problems, check(tree, file, text)...)
		}
		return nil
	}))
	return problems
}

// brokenLinks checks the relative links of a Markdown file.
func brokenLinks(tree fs.FS, file string, text []byte) (problems []string) {
	if path.Ext(file) != ".md" {
		return nil
	}
	prose := codeSpan.ReplaceAll(fence.ReplaceAll(text, nil), []byte("code"))
	for _, m := range link.FindAllSubmatch(prose, -1) {
		target, base := string(m[1]), path.Dir(file)+"/"
		if target[0] == '#' {
			base = file
		}
		if !strings.Contains(target, ":") && !exists(tree, base+target) {
			problems = append(problems, fmt.Sprintf("%s links to %s, which does not exist", file, target))
		}
	}
	return problems
}

// missingPages checks the pages that any other text file names.
func missingPages(tree fs.FS, file string, text []byte) (problems []string) {
	isBinary := bytes.ContainsRune(text, 0)
	if path.Ext(file) == ".md" || isBinary {
		return nil
	}
	for _, name := range pageName.FindAllString(string(text), -1) {
		// A name that begins with a slash ends a URL or a computed path.
		if name[0] != '/' && !existsInOrAbove(tree, path.Dir(file), name) {
			problems = append(problems, fmt.Sprintf("%s names %s, which does not exist", file, name))
		}
	}
	return problems
}

// existsInOrAbove also looks above dir, because code names a page from its package, from a parent package or from the root.
func existsInOrAbove(tree fs.FS, dir, name string) bool {
	return exists(tree, dir+"/"+name) || dir != "." && existsInOrAbove(tree, path.Dir(dir), name)
}

// exists reports whether a file or folder exists, and has the heading that follows a # in target.
func exists(tree fs.FS, target string) bool {
	file, anchor, hasAnchor := strings.Cut(target, "#")
	file = path.Clean(file)
	if !hasAnchor || path.Ext(file) != ".md" {
		_, err := fs.Stat(tree, file)
		return err == nil
	}
	text, err := fs.ReadFile(tree, file)
	if err != nil {
		return false
	}
	seen := map[string]int{}
	for _, m := range heading.FindAllSubmatch(fence.ReplaceAll(text, nil), -1) {
		id := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(string(m[1])), ""), " ", "-")
		if n := seen[id]; n == 0 && anchor == id || n > 0 && anchor == fmt.Sprintf("%s-%d", id, n) {
			return true
		}
		seen[id]++
	}
	return false
}
