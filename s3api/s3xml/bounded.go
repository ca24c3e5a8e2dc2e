package s3xml

import (
	"bufio"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// maxToken is the maximum size of a token in bytes: a tag with its attributes, a text, or a
// comment. The longest one that a client needs is a key of 1 KiB with every character written as
// a reference.
const maxToken = 8 << 10

var errLongToken = fmt.Errorf("a tag, text or comment has more than %d bytes", maxToken)

// boundedDecoder is an xml.Decoder with a size limit for each token. Without it, the decoder
// builds all attributes of an element, and text of any length, before it returns the token. 4 MB
// of attributes need 70 MB of memory.
type boundedDecoder struct {
	xml *xml.Decoder
	in  *tokenReader
}

func newBoundedDecoder(r io.Reader) *boundedDecoder {
	in := &tokenReader{Reader: bufio.NewReader(r)}
	d := xml.NewDecoder(in)
	d.CharsetReader = in.declare
	return &boundedDecoder{xml: d, in: in}
}

// token returns the next token. Its bytes are valid until the next call.
func (d *boundedDecoder) token() (xml.Token, error) {
	d.in.left = maxToken
	return d.xml.Token()
}

// tokenReader returns at most left bytes. The decoder reads it byte by byte, because it is an
// io.ByteReader. So the decoder never reads more than one byte ahead of its token.
type tokenReader struct {
	*bufio.Reader
	left int
	// charset is the declared encoding, unless the bytes are UTF-8.
	charset string
}

// declare handles a declared encoding other than UTF-8. A readable declaration of UTF-16 is wrong: .NET writes it for a
// string, which is then sent in UTF-8. Other encodings are limited to ASCII, because Amazon and MinIO read the rest differently.
func (r *tokenReader) declare(charset string, _ io.Reader) (io.Reader, error) {
	if !slices.Contains([]string{"utf8", "utf-16"}, strings.ToLower(charset)) {
		r.charset = charset
	}
	return r, nil
}

// ReadByte implements io.ByteReader.
func (r *tokenReader) ReadByte() (byte, error) {
	if r.left == 0 {
		return 0, errLongToken
	}
	r.left--
	b, err := r.Reader.ReadByte()
	switch {
	case err != nil:
		return 0, err
	case b >= utf8.RuneSelf && r.charset != "":
		return 0, fmt.Errorf("the encoding %.40q is supported only for ASCII characters; send and declare UTF-8", r.charset)
	case b == 0 || b >= 0xfe:
		return 0, errors.New("the bytes are UTF-16 or binary data; send UTF-8")
	}
	return b, nil
}
