package objects

import (
	"strings"

	"golang.org/x/text/unicode/norm"
)

// fold returns the form in which a search compares names. Files from macOS often have their accents as separate characters.
func fold(name string) string { return strings.ToLower(norm.NFC.String(name)) }

// search picks the rows of a folder's page from its listing.
type search struct {
	prefix string
	// text is folded. If it is empty, all names match.
	text string
	// isDeep is set if the listing has the keys of all subfolders, and therefore no folders.
	isDeep  bool
	lastKey string
}

// visit calls found for the rows that an entry adds. Entries must arrive in the order of the listing.
func (s *search) visit(e entry, found func(entry)) {
	if !e.IsLatest {
		return
	}
	if s.isDeep && s.text != "" {
		s.visitParents(e, found)
	}
	// An empty object with the name of a folder only makes the folder exist.
	isPlaceholder := !e.IsFolder && e.Size == 0 && strings.HasSuffix(e.Key, "/")
	if !isPlaceholder && s.matches(e.Key) {
		found(e)
	}
}

// visitParents finds the folders whose first key is that of e.
func (s *search) visitParents(e entry, found func(entry)) {
	for i := len(s.prefix); i < len(e.Key); i++ {
		parent := e.Key[:i+1]
		if e.Key[i] == '/' && !strings.HasPrefix(s.lastKey, parent) && s.matches(parent) {
			found(folder{Bucket: e.Bucket, Prefix: parent}.entry())
		}
	}
	s.lastKey = e.Key
}

func (s *search) matches(key string) bool {
	return s.text == "" || strings.Contains(fold(baseName(key)), s.text)
}
