package folder

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"unicode/utf8"
)

// header is the first line of a manifest or journal.
const header = `{"type":"catena-export","format":1}` + "\n"

const objectType = "object"

// errForeign means that a file is not a manifest, or that of a later release.
var errForeign = errors.New("it is not a manifest that this release has written")

// journalWriter writes lines of JSON.
type journalWriter struct {
	file *os.File
	buf  *bufio.Writer
}

func newJournalWriter(f *os.File) (*journalWriter, error) {
	w := &journalWriter{file: f, buf: bufio.NewWriterSize(f, 64<<10)}
	_, _ = w.buf.WriteString(header) // Flush returns the error
	return w, w.buf.Flush()
}

func (w *journalWriter) writeLine(v any) error {
	e := json.NewEncoder(w.buf)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

func (w *journalWriter) writeEntry(e Entry) error {
	e.Type, e.RawKey = objectType, nil
	if !utf8.ValidString(e.Key) {
		e.RawKey = []byte(e.Key)
	}
	return w.writeLine(e)
}

// journalReader reads the entries of a journal.
type journalReader struct {
	buf *bufio.Reader
	// head is the next entry, or nil at the end.
	head *Entry
	// line is that of head. isUnsorted makes advance accept any order.
	line       []byte
	isUnsorted bool
}

// newJournalReader reads the header and the first entry. A crash may have cut the journal anywhere.
func newJournalReader(from io.Reader) (*journalReader, error) {
	r := &journalReader{buf: bufio.NewReader(from)}
	first, err := r.buf.Peek(len(header))
	if err != nil && err != io.EOF {
		return nil, err
	}
	if !bytes.Equal(first, []byte(header)) {
		return r, errForeign
	}
	return r, r.advance()
}

// advance skips lines that are damaged, or out of order. Their objects are exported again.
func (r *journalReader) advance() error {
	previous := r.head
	for r.head = nil; r.head == nil; {
		line, err := r.buf.ReadBytes('\n')
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the manifest of an earlier run: %w", err)
		}
		if e := parseEntry(line); e != nil && (previous == nil || r.isUnsorted || compareKeys(previous, e) <= 0) {
			r.head, r.line = e, line
		}
	}
	return nil
}

// parseEntry returns nil unless a line is a valid entry.
func parseEntry(line []byte) *Entry {
	var e Entry
	if json.Unmarshal(line, &e) != nil || e.Type != objectType {
		return nil
	}
	if e.RawKey != nil {
		e.Key, e.RawKey = string(e.RawKey), nil
	}
	if e.HasFile() && !fs.ValidPath(e.Path) {
		return nil
	}
	return &e
}
