package s3xml

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"

	"catena/s3api/s3err"
)

// scanner reads the tokens of a document, and knows where it is.
type scanner struct {
	d       *boundedDecoder
	started bool // something other than the declaration was read
	// path has the open elements, starting with the root.
	path []position
	// elements counts the start tags.
	elements int
}

// position identifies an open element.
type position struct {
	name string
	line int
	// number counts the elements of a list, starting at 1. SDKs send a document in one line.
	number int
}

// refuse returns the response to a defect of the current element, or nil if err is nil. An *s3err.Error keeps its code and
// fields. Any other error becomes MalformedXML.
func (s *scanner) refuse(err error) error {
	if err == nil {
		return nil
	}
	return s.refuseAt(s.path[len(s.path)-1].line, err)
}

// refuseToken is like refuse for a defect of the last token.
func (s *scanner) refuseToken(format string, args ...any) error {
	line, _ := s.d.xml.InputPos()
	return s.refuseAt(line, fmt.Errorf(format, args...))
}

func (s *scanner) refuseAt(line int, err error) error {
	e := s3err.NewMessage(s3err.MalformedXML, err.Error())
	errors.As(err, &e)
	where, separator := fmt.Sprintf("Line %d of the XML", line), ", in "
	for _, p := range s.path {
		where, separator = fmt.Sprintf("%s%s%.64s", where, separator, p.name), "/"
		if p.number > 0 {
			where += fmt.Sprintf("[%d]", p.number)
		}
	}
	return e.WithMessage(where + ": " + strings.TrimSuffix(e.Message, ".") + ".")
}

// next returns the next start, end or text. encoding/xml checks UTF-8, characters, entities (only the five of XML) and matching
// tags. It returns io.EOF only outside the root element.
func (s *scanner) next() (xml.Token, error) {
	for {
		tok, err := s.d.token()
		if err != nil {
			return nil, s.tokenError(err)
		}
		switch t := tok.(type) {
		case xml.Comment:
			s.started = true
			continue
		case xml.ProcInst:
			if s.started || t.Target != "xml" {
				return nil, s.refuseToken("processing instructions are not allowed, and the declaration must come first")
			}
			s.started = true
			continue
		case xml.Directive:
			return nil, s.refuseToken("a DOCTYPE is not allowed")
		case xml.StartElement:
			s.elements++
			for _, a := range t.Attr {
				// Attributes with a prefix, such as xsi:type, carry no data. Ignoring others could turn a filter into none.
				if a.Name.Space == "" && a.Name.Local != "xmlns" {
					return nil, s.refuseToken("unknown attribute %.64s of %.64s", a.Name.Local, t.Name.Local)
				}
			}
		}
		return tok, nil
	}
}

// tokenError converts an error of the decoder. S3 errors of the underlying body are returned unchanged.
func (s *scanner) tokenError(err error) error {
	if _, ok := errors.AsType[*s3err.Error](err); ok || err == io.EOF {
		return err
	}
	if syntax, ok := errors.AsType[*xml.SyntaxError](err); ok {
		return s.refuseToken("%.200s", syntax.Msg)
	}
	return s.refuseToken("%.200s", err)
}

// nextTag returns the next start or end tag. Only white space may precede it.
func (s *scanner) nextTag() (xml.Token, error) {
	for {
		tok, err := s.next()
		text, ok := tok.(xml.CharData)
		if !ok {
			return tok, err
		}
		if !s.started {
			text = bytes.TrimPrefix(text, []byte("\uFEFF")) // a byte order mark
		}
		if text = bytes.TrimLeft(text, " \t\r\n"); len(text) > 0 {
			line, _ := s.d.xml.InputPos()
			return nil, s.refuseAt(line-bytes.Count(text, []byte("\n")), fmt.Errorf("want an element, got the text %.20q", text))
		}
	}
}

// enter adds the element whose start tag was just read to the path.
func (s *scanner) enter(name string, number int) {
	line, _ := s.d.xml.InputPos()
	s.path = append(s.path, position{name, line, number})
}

func (s *scanner) leave() { s.path = s.path[:len(s.path)-1] }

// text returns the text of the current element, which must have no children.
func (s *scanner) text() (string, error) {
	var b strings.Builder
	for {
		tok, err := s.next()
		if err != nil {
			return "", err
		}
		switch t := tok.(type) {
		case xml.EndElement:
			return b.String(), nil
		case xml.CharData: // comments and CDATA can split a text
			if b.Write(t); b.Len() > maxToken {
				return "", s.refuse(errLongToken)
			}
		case xml.StartElement:
			return "", s.refuseToken("want text, got the element %.64s", t.Name.Local)
		}
	}
}

// document calls read for the root element, and checks that nothing follows it.
//
// SDKs have sent many names for the root, such as CompletedMultipartUpload and CreateBucketConstraint, because Amazon ignores it.
// So the children identify a document. An empty one can remove a setting, and its name must end with root.
func document(r io.Reader, root string, read reader) error {
	s := &scanner{d: newBoundedDecoder(r)}
	tok, err := s.nextTag()
	start, ok := tok.(xml.StartElement)
	switch {
	case err == io.EOF && !s.started:
		return s3err.New(s3err.MissingRequestBodyError)
	case err != nil && err != io.EOF:
		return err
	case !ok:
		return s.refuseToken("the element %s is missing", root)
	}
	s.started = true
	s.enter(start.Name.Local, 0)
	if err := read(s); err != nil {
		return err
	}
	if s.elements == 1 && !strings.HasSuffix(start.Name.Local, root) {
		return s.refuse(errors.New("want the root element " + root))
	}
	s.leave()
	switch _, err := s.nextTag(); err {
	case io.EOF:
		return nil
	case nil:
		return s.refuseToken("a second root element follows %s", root)
	default:
		return err
	}
}
