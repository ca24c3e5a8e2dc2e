package password

import (
	_ "embed"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Advice tells how to choose a password that is not weak.
const Advice = "Choose several unrelated words, or random characters."

const (
	// minParts is the number of parts that a password needs. Eight random characters nearly always have them.
	minParts = 6
	// minPart is the length from which several characters can count as one part.
	minPart = 3
)

// common has words that people often choose, in lower case.
//
//go:embed common.txt
var common string

// sequences has the alphabet, the digits and the paths on common keyboards.
const sequences = `abcdefghijklmnopqrstuvwxyz zyxwvutsrqponmlkjihgfedcba 012345678910 1234567890 09876543210 !@#$%^&*()
	qwertyuiop poiuytrewq asdfghjkl lkjhgfdsa zxcvbnm mnbvcxz qwertzuiop azertyuiop qazwsxedcrfv 1qaz2wsx3edc4rfv zaq12wsx zaq1xsw2
	1q2w3e4r5t6y7u8i9o0p q1w2e3r4t5y6u7i8o9p0 a1b2c3d4e5 1a2b3c4d5e 112233445566778899 147258369 741852963 789456123 159753 159357`

var (
	year = regexp.MustCompile(`^(19|20)\d\d`)
	// lookalikes gives one spelling to the characters that people exchange. It keeps the length of a text.
	lookalikes = strings.NewReplacer("@", "a", "4", "a", "3", "e", "1", "i", "!", "i", "l", "i", "0", "o", "$", "s", "5", "s", "7", "t")
)

// IsWeak reports whether a password has only a few parts. A part is a common word, one of the names, a year, a sequence, a
// repetition, or else one character. A password that passes can still be a bad one.
func IsWeak(password string, names ...string) bool {
	words := strings.Fields(lookalikes.Replace(common + " " + strings.ToLower(strings.Join(names, " "))))
	text := strings.ToLower(password)
	end := 0
	for range minParts - 1 {
		end += partLength(text, end, words)
	}
	return end == len(text)
}

// partLength returns the length of the longest part that begins at an offset of text.
func partLength(text string, offset int, words []string) int {
	rest := text[offset:]
	longest := len(year.FindString(rest))
	plain := lookalikes.Replace(rest)
	for _, word := range words {
		if strings.HasPrefix(plain, word) {
			longest = max(longest, len(word))
		}
	}
	for n := minPart; n <= len(rest); n++ {
		isSequence := strings.Contains(sequences, rest[:n])
		isRepeated := strings.Index(text, rest[:n]) < offset
		if !isSequence && !isRepeated {
			break
		}
		longest = max(longest, n)
	}
	_, size := utf8.DecodeRuneInString(rest)
	return max(longest, size)
}
