package web

import (
	"cmp"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"
	"golang.org/x/text/unicode/norm"
)

// collators exists because a Collator is not safe for concurrent use.
var collators = sync.Pool{New: func() any { return collate.New(language.Und, collate.Numeric) }}

// CompareNames orders names as a dictionary does, with numbers by their value. Case and accents only break ties.
// It returns 0 only for equal names, so a name can mark a place in a list.
func CompareNames(a, b string) int {
	c := collators.Get().(*collate.Collator)
	defer collators.Put(c)
	return cmp.Or(c.Compare(withoutZero(a), withoutZero(b)), strings.Compare(a, b))
}

// withoutZero appends the digit 1 to each number, which keeps their order. The collator would put v0.9 after v1.0.
func withoutZero(name string) []byte {
	out, isInNumber := make([]byte, 0, len(name)+8), false
	for _, r := range name + "." {
		if isInNumber && !unicode.IsDigit(r) {
			out = append(out, '1')
		}
		out, isInNumber = utf8.AppendRune(out, r), unicode.IsDigit(r)
	}
	return out[:len(out)-1]
}

// Matcher returns the test of a search. A name passes if it contains the text, in any case. It also passes if the text
// describes all of it, where * stands for any characters and ? for one.
func Matcher(text string) func(name string) bool {
	text = fold(text)
	pattern, err := regexp.Compile(`(?s)^` + wildcards.Replace(regexp.QuoteMeta(text)) + `$`) // it fails only for a huge text
	return func(name string) bool {
		name = fold(name)
		return strings.Contains(name, text) || err == nil && pattern.MatchString(name)
	}
}

var wildcards = strings.NewReplacer(`\*`, `.*`, `\?`, `.`)

// fold returns the form in which a search compares names. Files from macOS often have their accents as separate characters.
// Upper case comes first, because Greek has two small letters for one capital.
func fold(name string) string { return strings.ToLower(strings.ToUpper(norm.NFC.String(name))) }
