package input

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// maxFile keeps a device or an object that was named by mistake from filling the memory. It has room for any bundle of
// certificates, and for the largest YAML file in UTF-32.
const maxFile = 8 << 20

// ReadFile returns the bytes of a file with settings, keys or certificates. It may be a pipe.
func ReadFile(path string) ([]byte, error) { return ReadUpTo(path, maxFile) }

// ReadUpTo is like ReadFile for a kind of file that has its own limit.
func ReadUpTo(path string, limit Size) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	tooLarge := fmt.Errorf("%s is larger than %s", path, limit)
	if info.Mode().IsRegular() && info.Size() > int64(limit) {
		return nil, tooLarge
	}
	b, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if int64(len(b)) > int64(limit) {
		return nil, tooLarge
	}
	return b, err
}

// ReadText returns the text of a file, as Decode does.
func ReadText(path string) (string, error) {
	b, err := ReadFile(path)
	return Decode(b), err
}

// Decode returns the text of a file in UTF-8, UTF-16 or UTF-32. Lines keep their numbers and end with \n. They lose trailing
// blanks and byte order marks, which concatenated files also have in the middle. Bytes that are invalid in UTF-8 remain.
func Decode(file []byte) string {
	decoded, _ := encodingOf(file).NewDecoder().Bytes(file) // these decoders replace what is invalid
	var text strings.Builder
	text.Grow(len(decoded))
	separator := ""
	for line := range strings.SplitSeq(strings.ReplaceAll(strings.ReplaceAll(string(decoded), "\r\n", "\n"), "\r", "\n"), "\n") {
		text.WriteString(separator)
		text.WriteString(strings.TrimRight(strings.TrimLeft(line, "\ufeff"), " \t"))
		separator = "\n"
	}
	return text.String()
}

// encodingOf recognizes an encoding by its byte order mark, or by the zero byte of a first character from ASCII.
func encodingOf(b []byte) encoding.Encoding {
	starts := func(prefix string) bool { return bytes.HasPrefix(b, []byte(prefix)) }
	switch {
	case starts("\xff\xfe\x00\x00"), starts("\x00\x00\xfe\xff"):
		return utf32.UTF32(utf32.BigEndian, utf32.UseBOM)
	case starts("\xff\xfe"), len(b) > 1 && b[1] == 0:
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case starts("\xfe\xff"), starts("\x00"):
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}
	return encoding.Nop
}

// OddCharacter describes the first character that looks like another one or like none, or returns "". Such characters come
// from web pages, word processors and older encodings.
func OddCharacter(text string) string {
	for _, r := range text {
		switch r {
		case '\u00a0', '\u2007', '\u202f':
			return fmt.Sprintf("a no-break space (%U): type a plain space", r)
		case '\r', '\u00ad', '\u200b', '\u200e', '\u200f', '\u2060', '\ufeff':
			return fmt.Sprintf("an invisible character (%U): delete it", r)
		case '‘', '’', '“', '”', '„':
			return fmt.Sprintf("a typographic quote (%U): type a plain one", r)
		case '\ufffd':
			return "a character that is not UTF-8: save the file as UTF-8"
		}
	}
	return ""
}
