package campaign

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"go/scanner"
	"go/token"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Hash returns a hash of the code in the named files, and in all non-test Go files of the named
// directories. Hash skips packages of test code, whose
// names end in "test" like httptest, unless they are named. So new checks, comments and formatting do not
// invalidate earlier slices of a campaign.
func Hash(root string, named ...string) (string, error) {
	files, err := sources(root, named)
	if err != nil {
		return "", fmt.Errorf("campaign: hash: %w", err)
	}
	h := sha256.New()
	for _, f := range files {
		src, err := os.ReadFile(filepath.Join(root, f))
		if err != nil {
			return "", fmt.Errorf("campaign: hash: %w", err)
		}
		fmt.Fprintln(h, filepath.ToSlash(f))
		writeCode(h, src)
	}
	return hex.EncodeToString(h.Sum(nil))[:16], nil
}

// sources returns the sorted paths of the files that Hash reads, relative to root.
func sources(root string, named []string) (files []string, err error) {
	for _, name := range named {
		top := filepath.Join(root, name)
		err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			rel, err := filepath.Rel(root, path)
			switch {
			case err != nil:
				return err
			case d.IsDir() && path != top && strings.HasSuffix(d.Name(), "test"):
				return filepath.SkipDir
			case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
				return nil
			}
			files = append(files, rel)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(files)
	return files, nil
}

// writeCode writes the tokens of a Go file. Of its comments, it writes only directives for the
// compiler, such as build tags.
func writeCode(w io.Writer, src []byte) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(src)), src, nil, scanner.ScanComments)
	for {
		_, tok, text := s.Scan()
		switch {
		case tok == token.EOF:
			return
		case tok == token.COMMENT && !strings.HasPrefix(text, "//go:"):
		case text == "\n": // a semicolon that the scanner inserted
			fmt.Fprintln(w, ";")
		default:
			fmt.Fprintf(w, "%s %s\n", tok, text)
		}
	}
}
