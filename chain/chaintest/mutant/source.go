package mutant

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"slices"
	"strings"
)

// edit replaces text in a file.
type edit struct{ file, old, new string }

// parseEdits reads a diff without line numbers. Each edit begins with "@@" and the file's name.
// The text before the first one is a comment.
func parseEdits(diff string) []edit {
	var all []edit
	for line := range strings.Lines(diff) {
		if file, ok := strings.CutPrefix(line, "@@ "); ok {
			all = append(all, edit{file: strings.TrimSpace(file)})
			continue
		}
		if len(all) == 0 || line == "\n" {
			continue
		}
		c := &all[len(all)-1]
		if line[0] != '+' {
			c.old += line[1:]
		}
		if line[0] != '-' {
			c.new += line[1:]
		}
	}
	return all
}

// source is a Go file, split at the bodies of its functions.
type source struct {
	text     string
	between  []string // the text before each body, and after the last one
	bodies   []string
	versions []string // for each body, the patched versions
}

func readSource(path string) (*source, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parseSource(string(text))
}

func parseSource(text string) (*source, error) {
	f, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	s := &source{text: text}
	end := f.FileStart
	for _, d := range f.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok {
			s.between = append(s.between, text[end-f.FileStart:fn.Body.Pos()-f.FileStart])
			end = fn.Body.End()
			s.bodies = append(s.bodies, text[fn.Body.Pos()-f.FileStart:end-f.FileStart])
		}
	}
	s.between = append(s.between, text[end-f.FileStart:])
	s.versions = make([]string, len(s.bodies))
	return s, nil
}

// addVersion adds the file's text with a patch. It may differ only within functions.
func (s *source) addVersion(name, text string) error {
	v, err := parseSource(text)
	if err != nil {
		return err
	}
	if !slices.Equal(v.between, s.between) {
		return errors.New("an edit is not within a function")
	}
	for i, body := range v.bodies {
		if body != s.bodies[i] {
			s.versions[i] += fmt.Sprintf("if mutant.Active() == %q %s else ", name, body)
		}
	}
	return nil
}

var packageClause = regexp.MustCompile(`(?m)^package \w+`)

// withVersions returns a file whose functions run the version of the active patch.
func (s *source) withVersions() string {
	var text strings.Builder
	text.WriteString(packageClause.ReplaceAllString(s.between[0], `$0; import "catena/chain/chaintest/mutant"`))
	for i, body := range s.bodies {
		if s.versions[i] != "" {
			body = "{\n" + s.versions[i] + body + "\n}"
		}
		text.WriteString(body + s.between[i+1])
	}
	return text.String()
}
