package config

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/input/yamlfile"
)

// readFile returns the entries of the file and all its problems. It walks the syntax tree
// instead of decoding into a struct, so that each problem has a line number and settings remains
// the only list of names.
func (l *loader) readFile(path string) (map[string]given, []error) {
	if path == "" {
		return nil, nil
	}
	path, err := l.in.Environ.Path(path, l.warn)
	if err != nil {
		return nil, []error{fmt.Errorf("config file: %w", err)}
	}
	data, err := l.in.ReadFile(path)
	if err != nil {
		return nil, []error{fmt.Errorf("config file: %w", err)}
	}
	text := input.Decode(data)
	doc, err := yamlfile.Parse(text)
	f := file{path: path, lines: yamlfile.Lines(text), entries: map[string]given{}}
	if refusal, ok := errors.AsType[*yamlfile.Error](err); ok {
		return nil, []error{f.explain(refusal)}
	}
	return f.entries, f.walk(doc)
}

// file is a config file that is being parsed.
type file struct {
	path    string
	lines   []string
	entries map[string]given
}

// needsQuotes matches a line whose value YAML takes for syntax, such as [::]:9000, [d{1...4}], ~ or -.
var needsQuotes = regexp.MustCompile(`^\s*(?:[\w-]+:|-)\s+(?:\[.*(?:::|[{~])|[*&!@%~:` + "`" + `]|-$)`)

// explain returns the error for a text that was not parsed.
func (f file) explain(e *yamlfile.Error) error {
	switch {
	case e.Line == 0:
		return fmt.Errorf("config file %s: %s", f.path, e.Message)
	case e.IsExcess:
		return fmt.Errorf("config file %s:%d: %s", f.path, e.Line, e.Message)
	}
	return f.errorAt(e.Line, "%s", e.Message)
}

// errorAt returns an error about a line. It adds the likely cause, if the line shows one.
func (f file) errorAt(line int, format string, args ...any) error {
	message := fmt.Sprintf(format, args...)
	line = min(max(line, 1), len(f.lines))
	switch text := f.lines[line-1]; {
	case input.OddCharacter(text) != "":
		message += "; the line has " + input.OddCharacter(text)
	case strings.HasPrefix(strings.TrimLeft(text, " "), "\t"):
		message += "; indent with spaces, not tabs"
	case needsQuotes.MatchString(text):
		message += `; this value needs quotes, as in "[::]:9000" or ["d{1...4}"]`
	}
	return fmt.Errorf("config file %s:%d: %s", f.path, line, message)
}

func (f file) walk(doc *ast.File) (errs []error) {
	bodies := 0
	for _, d := range doc.Docs {
		if d.Body == nil {
			continue
		}
		if bodies++; bodies > 1 {
			return append(errs, f.errorAt(lineOf(d.Body), "more than one document"))
		}
		m, ok := d.Body.(*ast.MappingNode)
		if !ok {
			if d.Body.Type() == ast.NullType || d.Body.Type() == ast.CommentType {
				continue
			}
			return append(errs, f.errorAt(lineOf(d.Body), "want lines of the form key: value"))
		}
		for _, kv := range m.Values {
			if err := f.addEntry(kv); err != nil {
				errs = append(errs, err)
			}
			if len(errs) == yamlfile.MaxErrors {
				return errs
			}
		}
	}
	return errs
}

// addEntry adds the entry for one key.
func (f file) addEntry(kv *ast.MappingValueNode) error {
	name, line := kv.Key.GetToken().Value, lineOf(kv.Key)
	s, ok := findSetting(name)
	if !ok {
		return f.errorAt(line, "unknown key %.100q%s", name, suggest(name))
	}
	source := fmt.Sprintf("%s:%d", f.path, line)
	g := given{source: source, where: source + ": " + name, inFile: true}
	switch v := kv.Value.(type) {
	case *ast.SequenceNode:
		if !s.isList() {
			return f.errorAt(line, "%s: want one value, not a list", name)
		}
		g.isList = true
		for _, item := range v.Values {
			text, ok := scalar(item)
			if !ok || strings.Contains(text, ",") && name != "dirs" {
				return f.errorAt(lineOf(item), "%s: each item must be one value", name)
			}
			g.texts = append(g.texts, text)
		}
	case *ast.NullNode:
		return f.errorAt(line, "%s has no value: remove the line to use the default", name)
	default:
		text, ok := scalar(v)
		if !ok {
			return f.errorAt(line, "%s must be one value or a list of values", name)
		}
		g.texts = []string{text}
	}
	f.entries[name] = g
	return nil
}

// scalar returns a value as it was written, so that an access key like 0123 keeps its zero.
func scalar(n ast.Node) (string, bool) {
	switch v := n.(type) {
	case *ast.StringNode:
		return v.Value, true
	case *ast.LiteralNode:
		return strings.TrimRight(v.Value.Value, "\n"), true
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		return n.GetToken().Value, true
	}
	return "", false
}

func lineOf(n ast.Node) int { return n.GetToken().Position.Line }

func findSetting(name string) (setting, bool) {
	for _, s := range settings() {
		if s.name == name {
			return s, true
		}
	}
	return setting{}, false
}

// suggest returns a hint if a setting differs from name only in case, separators or a plural s.
func suggest(name string) string {
	plain := func(s string) string { return strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(s)) }
	name = plain(name)
	plural := name + "s"
	for _, s := range settings() {
		if p := plain(s.name); p == name || p == plural || p+"s" == name {
			return fmt.Sprintf(", did you mean %q?", s.name)
		}
	}
	return ""
}

// Print writes the settings in effect as a YAML file for Load, each with its source. Secrets
// are commented out and masked.
func (l Loaded) Print(w io.Writer) error {
	for _, s := range settings() {
		v := s.value(&l.Config)
		if _, err := fmt.Fprintf(w, "%s\n", printed(s, v, l.Sources[s.name])); err != nil {
			return err
		}
	}
	return nil
}

// Effective is a setting in effect.
type Effective struct {
	// Value is a list of strings, a bool, a number or a string in the syntax of the flag. A secret is masked.
	Value  any    `json:"value"`
	Source string `json:"source"`
}

// Effective returns the settings that have a value, by name.
func (l Loaded) Effective() map[string]Effective {
	out := map[string]Effective{}
	for _, s := range settings() {
		v := s.value(&l.Config)
		if v.String() == "" {
			continue
		}
		e := Effective{Value: v.String(), Source: l.Sources[s.name]}
		switch v := v.(type) {
		case multiValue:
			e.Value = v.Items()
		case *boolean, *integer:
			e.Value = v
		}
		if s.secret {
			e.Value = mask
		}
		out[s.name] = e
	}
	return out
}

// mask is shown instead of a secret.
const mask = "********"

func printed(s setting, v value, source string) string {
	switch {
	case s.secret && v.String() != "":
		return fmt.Sprintf("# %s: %s # %s", s.name, mask, source)
	case v.String() == "":
		return fmt.Sprintf("# %s: # not set", s.name)
	}
	if m, ok := v.(multiValue); ok {
		items := make([]string, len(m.Items()))
		for i, item := range m.Items() {
			items[i] = quote(item)
		}
		return fmt.Sprintf("%s: [%s] # %s", s.name, strings.Join(items, ", "), source)
	}
	if v.Type() == "string" {
		return fmt.Sprintf("%s: %s # %s", s.name, quote(v.String()), source)
	}
	return fmt.Sprintf("%s: %s # %s", s.name, v, source)
}

// quote returns a YAML scalar that is parsed as s.
func quote(s string) string {
	s = input.Escape(s)
	for _, r := range s {
		plain := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r == '/' || r == '.' || r == '-' || r == '_' || r >= '0' && r <= '9'
		if !plain {
			return fmt.Sprintf("%q", s)
		}
	}
	if strings.Trim(s, "0123456789.-_eE") == "" || s[0] == '-' || slices.Contains([]string{"true", "false", "null", ".inf", ".nan"}, strings.ToLower(s)) {
		return fmt.Sprintf("%q", s)
	}
	return s
}
