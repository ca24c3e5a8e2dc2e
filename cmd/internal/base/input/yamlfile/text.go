package yamlfile

import "strings"

const (
	// maxBlockCopies limits the bytes that the lexer copies. It copies a block of text once for each blank line at its end.
	maxBlockCopies = 32 << 20
	// maxRescans limits the characters that the lexer reads again. It may read the rest of the line at each tab and each <.
	maxRescans = 1 << 28
	// maxSymbols limits the tokens. It has room for a file of MaxSize that is JSON without white space.
	maxSymbols = 300_000
)

// countSymbols returns how many characters can be a token of their own.
func countSymbols(text string) (n int) {
	for _, symbol := range []string{"[", "]", "{", "}", ",", ":", "?", "&", "*", "!", "%", "@", "`", "''", `""`, "- ", "-\n", "-\t"} {
		n += strings.Count(text, symbol)
	}
	return n
}

// checkText refuses a text for which the lexer would be slow.
func checkText(text string) error {
	var number, blankLines int
	// blockSize is the size of the text since the first character that can begin a block.
	var blockSize, rescans int64
	for line := range strings.Lines(text) {
		number++
		if line == "\n" {
			blankLines++
		} else {
			blankLines = 0
		}
		if blockSize > 0 || strings.ContainsAny(line, "|>") {
			blockSize += int64(len(line))
		}
		if int64(blankLines)*blockSize > maxBlockCopies {
			return excess(number, "too many blank lines in a row")
		}
		rescans += int64(strings.Count(line, "\t")+strings.Count(line, "<")) * int64(len(line))
		if rescans > maxRescans {
			return excess(number, "too many tabs or < in long lines")
		}
	}
	return nil
}
