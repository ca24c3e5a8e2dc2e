package objects

import "strings"

// search picks the rows of a folder's page from its listing.
type search struct {
	prefix string
	// accepts tests a name. It is nil if the user has typed nothing.
	accepts func(string) bool
	// isDeep is set if the listing has the keys of all subfolders, and therefore no folders.
	isDeep  bool
	lastKey string
}

// visit calls found for the rows that an entry adds. Entries must arrive in the order of the listing.
func (s *search) visit(e entry, found func(entry)) {
	if !e.IsLatest {
		return
	}
	if s.isDeep && s.accepts != nil {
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
	return s.accepts == nil || s.accepts(baseName(key))
}
