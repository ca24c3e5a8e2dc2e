package objects

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"catena/cmd/internal/console/web"
)

// maxText is how much of a text is shown.
const maxText = 64 << 10

// preview is the beginning of a text. Text is empty for other objects.
type preview struct {
	Text string
	// IsGuessed is set if nothing reveals the encoding, so that Windows-1252 is assumed.
	IsGuessed bool
}

// readText returns the preview of an object that is not empty.
func readText(r *web.Request, o object) (preview, error) {
	res, err := o.get(r, http.Header{"Range": {fmt.Sprintf("bytes=0-%d", maxText-1)}})
	if err != nil {
		return preview{}, err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(res.Body, maxText))
	if err != nil {
		return preview{}, err
	}
	return decodeText(raw), nil
}

// decodeText follows a byte order mark. Without one, it reads UTF-8 or else Windows-1252, which spreadsheets often write.
func decodeText(raw []byte) preview {
	isUTF16 := bytes.HasPrefix(raw, []byte("\xff\xfe")) || bytes.HasPrefix(raw, []byte("\xfe\xff"))
	hasMark := isUTF16 || bytes.HasPrefix(raw, []byte("\ufeff"))
	p, fallback := preview{IsGuessed: !hasMark && !isMostlyUTF8(raw)}, unicode.UTF8
	if p.IsGuessed {
		fallback = charmap.Windows1252
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(fallback.NewDecoder()), raw)
	if err != nil || bytes.IndexByte(text, 0) >= 0 || !strings.HasPrefix(http.DetectContentType(text), "text/") {
		return preview{}
	}
	p.Text = strings.ToValidUTF8(string(text), "\uFFFD")
	return p
}

// isMostlyUTF8 tolerates a few damaged bytes, and a character that maxText has cut. Other encodings rarely form a valid sequence.
func isMostlyUTF8(raw []byte) bool {
	isCut, balance := len(raw) == maxText, 0
	for len(raw) > 0 && (!isCut || utf8.FullRune(raw)) {
		r, size := utf8.DecodeRune(raw)
		if size > 1 {
			balance++
		} else if r == utf8.RuneError {
			balance--
		}
		raw = raw[size:]
	}
	return balance >= 0
}
