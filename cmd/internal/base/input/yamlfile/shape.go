package yamlfile

import (
	"slices"

	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// These limits are on sums over the whole file, so that many small excesses cannot add up to a large one.
const (
	// maxPathBytes limits the paths. The parser keeps for each value a string with all keys above it.
	maxPathBytes = 64 << 20
	// maxKeyCopies allows one mapping of about 4,000 keys. For each key of a block, the parser copies the list of the others.
	maxKeyCopies = 8 << 20
	// maxTokenMoves limits the missing values. For each, the parser moves all later tokens.
	maxTokenMoves = 1 << 32
)

// checkTokens refuses tokens for which the parser would be slow or large. It leaves mistakes in the syntax to the parser.
func checkTokens(tokens token.Tokens) error {
	tokens = slices.DeleteFunc(slices.Clone(tokens), func(t *token.Token) bool { return t.Type == token.CommentType })
	markers := 0
	for _, t := range tokens {
		if t.Type == token.DocumentHeaderType || t.Type == token.DocumentEndType {
			markers++
		}
		if markers > maxDocuments {
			return excess(lineOf(t), "more than %d documents", maxDocuments)
		}
	}
	documents, _ := parser.CreateGroupedTokens(tokens) // the parser begins with this step, and reports its error
	var s shape
	for _, document := range documents {
		s.levels = nil
		for i, t := range document.Group.Tokens {
			s.add(t, len(document.Group.Tokens)-i)
			if err := s.check(t.Line()); err != nil {
				return err
			}
		}
	}
	return nil
}

// level is a list or a mapping that has not ended.
type level struct {
	// opener is the type of [, { or -, or that of : for keys. So a mapping in braces has two levels.
	opener token.Type
	column int
	// keys counts the keys so far, and path is the length of the last one together with the keys above it.
	keys, path int
}

func (l level) isFlow() bool {
	return l.opener == token.SequenceStartType || l.opener == token.MappingStartType
}

// shape follows the nesting as the parser does, and sums up its work.
type shape struct {
	levels []level
	// last is the previous token that is not an anchor, and anchor the one since, if any.
	last, anchor *parser.Token
	// wrappers counts the tags and odd anchors that take whatever follows as their value, at any indentation. Each counts as a level.
	wrappers int

	pathBytes, keyCopies, tokenMoves int64
}

func (s *shape) check(line int) error {
	switch {
	case len(s.levels)+s.wrappers > maxDepth:
		return excess(line, "nested more than %d levels deep", maxDepth)
	case s.pathBytes > maxPathBytes:
		return excess(line, "too many values below long keys")
	case s.keyCopies > maxKeyCopies:
		return excess(line, "too many keys")
	case s.tokenMoves > maxTokenMoves:
		return excess(line, "too many empty values")
	}
	return nil
}

// top returns the innermost level, or the zero value.
func (s *shape) top() level {
	if len(s.levels) == 0 {
		return level{}
	}
	return s.levels[len(s.levels)-1]
}

func (s *shape) push(opener token.Type, column int) {
	s.levels = append(s.levels, level{opener: opener, column: column, path: s.top().path})
}

// closeBlocks ends the levels without brackets that are indented more than column.
func (s *shape) closeBlocks(column int) {
	for len(s.levels) > 0 && !s.top().isFlow() && s.top().column > column {
		s.pop()
	}
}

func (s *shape) pop() { s.levels = s.levels[:max(len(s.levels)-1, 0)] }

// add takes the next token. remaining is the number of tokens from there to the end of the document.
func (s *shape) add(t *parser.Token, remaining int) {
	// The group of a key with its value is complete. Other keys and dashes wait for a value.
	lacksValue := s.last.GroupType() == parser.TokenGroupMapKey || s.last.Type() == token.SequenceEntryType
	depth := len(s.levels)
	switch group, kind := t.GroupType(), t.Type(); {
	case group == parser.TokenGroupAnchorName:
		if s.anchor != nil {
			s.wrappers++
		}
		s.anchor = t
		return
	case group == parser.TokenGroupMapKey, group == parser.TokenGroupMapKeyValue:
		s.addEntry(t, token.MappingValueType)
		s.addKey(t)
	case kind == token.SequenceEntryType:
		s.addEntry(t, kind)
	case kind == token.SequenceStartType, kind == token.MappingStartType:
		s.push(kind, t.Column())
	case kind == token.SequenceEndType, kind == token.MappingEndType:
		s.closeBlocks(-1)
		s.pop()
	case kind == token.CollectEntryType:
		s.closeBlocks(-1)
	case kind == token.TagType && group == parser.TokenGroupNone:
		s.wrappers++
	default:
		lacksValue = s.top().opener == token.MappingStartType // as in {a, b}
	}
	if lacksValue && len(s.levels) <= depth {
		s.tokenMoves += int64(remaining)
	}
	s.pathBytes += int64(s.top().path)
	s.last, s.anchor = t, nil
}

// addEntry finds or opens the level of a key or a dash.
func (s *shape) addEntry(t *parser.Token, opener token.Type) {
	// The parser nests whatever follows an anchor on a line of its own, and a key that follows a dash in the same column.
	isNested := s.anchor != nil && s.anchor.Line() != s.last.Line() ||
		s.last.Type() == token.SequenceEntryType && opener == token.MappingValueType && s.last.Column() == t.Column()
	if isNested {
		s.push(opener, t.Column())
		return
	}
	s.closeBlocks(t.Column())
	if top := s.top(); top.opener == token.SequenceEntryType && top.column == t.Column() && opener == token.MappingValueType {
		s.pop() // a list need not be indented below its key
	}
	if top := s.top(); top.opener != opener || top.column != t.Column() {
		s.push(opener, t.Column())
	}
}

func (s *shape) addKey(t *parser.Token) {
	if t.GroupType() == parser.TokenGroupMapKeyValue {
		t = t.Group.First()
	}
	keys := s.levels[len(s.levels)-1]
	s.pop()
	keys.path = s.top().path + textLength(t)
	keys.keys++
	s.keyCopies += int64(keys.keys)
	s.levels = append(s.levels, keys)
}

func textLength(t *parser.Token) (length int) {
	if t.Group == nil {
		return len(t.Token.Value)
	}
	for _, part := range t.Group.Tokens {
		length += textLength(part)
	}
	return length
}
