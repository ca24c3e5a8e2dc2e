package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/secrets/keys"
)

// This file turns the text of a setting into its items: it expands variables and paths, and unifies spellings.

// form is the meaning of a setting's text. The zero value has none.
type form int

const (
	formPath form = iota + 1
	// formClass is DIR=CLASS.
	formClass
	formAddress
	// formListener is the address of an HTTP listener.
	formListener
	formURL
)

func (s setting) isList() bool {
	_, ok := s.value(&Config{}).(multiValue)
	return ok
}

// maxItems limits a list, in which ranges and variables can multiply a short text.
const maxItems = 10_000

var errManyItems = fmt.Errorf("want at most %d items", maxItems)

// items returns the items for one text of a source. A setting that is not a list has exactly one.
func (l *loader) items(s setting, g given, text string) (items []string, err error) {
	if g.inFile && s.form != formPath && s.form != formClass { // those expand their variables themselves
		if text, err = l.expand(s, g, text); err != nil {
			return nil, err
		}
	}
	words := []string{text}
	if s.isList() && !(g.isList && s.name == "dirs") {
		words = split(text)
	}
	for _, word := range words {
		more, err := l.tidy(s, word, func(message string) { l.warn(g.where + ": " + message) })
		if err != nil {
			return nil, err
		}
		items = append(items, more...)
		if len(items) > maxItems {
			return nil, errManyItems
		}
	}
	if s.isList() && !g.isList { // a variable may hold several paths
		items = split(strings.Join(items, ","))
	}
	return items, nil
}

// tidy returns the usual spelling of one word. It leaves invalid addresses and choices to the checks, so that Print shows them.
func (l *loader) tidy(s setting, word string, warn func(string)) ([]string, error) {
	switch s.form {
	case formPath:
		if s.isList() {
			return l.in.Environ.Paths(word, warn)
		}
		path, err := l.in.Environ.Path(word, warn)
		return []string{path}, err
	case formClass:
		dir, class := splitClass(word)
		if dir == "" {
			return l.in.Environ.Paths(word, warn)
		}
		class, errClass := l.in.Environ.Expand(class)
		items, err := l.in.Environ.Paths(dir, warn)
		for i := range items {
			items[i] += "=" + strings.ToLower(class)
		}
		return items, errors.Join(err, errClass)
	case formListener:
		a, _ := input.ParseAddress(word)
		l.WantsTLS = l.WantsTLS || a.Scheme == "https"
		fallthrough
	case formAddress:
		return []string{tidyAddress(word)}, nil
	case formURL:
		return []string{strings.TrimRight(strings.TrimSpace(word), "/")}, nil
	}
	word = strings.TrimSpace(word)
	if i := slices.IndexFunc(s.choices, func(c string) bool { return strings.EqualFold(c, word) }); i >= 0 {
		word = s.choices[i]
	}
	return []string{word}, nil
}

// tidyAddress returns the usual spelling of an address, or the text if it is none.
func tidyAddress(text string) string {
	if a, err := input.ParseAddress(text); err == nil {
		return a.String()
	}
	return text
}

func isPlaceholder(secret string) bool {
	return input.HasVariable(secret) || input.IsForeignPlaceholder(secret)
}

// expand replaces the variables in a value of the file. Earlier releases did not, so a placeholder may be the secret key that
// all clients use. That one stays.
func (l *loader) expand(s setting, g given, text string) (string, error) {
	if s.name == "secret-key" && l.in.WithoutSecret {
		return text, nil
	}
	if s.name == "secret-key" && isPlaceholder(text) && text == l.storedKeys().Secret {
		l.warn(g.where + " is not expanded, because this very text is the stored secret key. If it is a placeholder, others can guess it: " +
			"see docs/reference/releases.md#settings")
		return text, nil
	}
	if s.name == "secret-key" && input.IsForeignPlaceholder(text) {
		return "", errors.New("it looks like a placeholder, which others can guess; write ${NAME} for a variable, or use secret-key-file for this very text")
	}
	expanded, err := l.in.Environ.Expand(text)
	if err != nil && s.secret && (!strings.HasPrefix(text, "${") || strings.Index(text, "}") != len(text)-1) {
		return "", errors.New("it has a ${NAME} that is not set; set it, or write $${ for a literal ${") // the name may be part of the secret
	}
	return expanded, err
}

// storedKeys returns the newest keys of this node, or zero. It needs the settings dirs and state-dir, which come first.
func (l *loader) storedKeys() keys.Keys {
	dirs := slices.Clone(l.Dirs)
	if len(dirs) == 0 {
		dirs = []string{filepath.Join(l.StateDir, GatewayFolder)}
	}
	var probes sync.WaitGroup
	for i, dir := range dirs {
		probes.Go(func() {
			if l.in.Probe != nil && l.in.Probe(dir) != nil {
				dirs[i] = ""
			}
		})
	}
	probes.Wait()
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" })
	d, _ := keys.Resolve(keys.Node{}, keys.Read(dirfile.OS{}, dirs), keys.Pair{}, false, nil) // empty after an error
	return d.Keys
}
