package s3xml

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A reader consumes the content and the end tag of the current element. A decoder composes readers in the shape of its document.
type reader func(*scanner) error

// then returns a reader that calls check after r has succeeded. An error of check is reported at the element.
func (r reader) then(check func() error) reader {
	return func(s *scanner) error {
		if err := r(s); err != nil {
			return err
		}
		return s.refuse(check())
	}
}

// child describes an element that may occur min to max times in its parent. An empty name matches all elements.
type child struct {
	name     string
	min, max int
	read     reader
}

const unlimited = math.MaxInt

func optional(name string, read reader) child { return child{name, 0, 1, read} }

func required(name string, read reader) child { return child{name, 1, 1, read} }

// list describes a repeated element. Each occurrence appends a value to dst, and fills it with the reader that item returns.
func list[T any](name string, min, max int, dst *[]T, item func(*T) reader) child {
	return child{name, min, max, func(s *scanner) error {
		var zero T
		*dst = append(*dst, zero)
		return item(&(*dst)[len(*dst)-1])(s)
	}}
}

// group reads an element that has only the given children, in any order. It ignores their namespaces and the case of their names.
func group(children ...child) reader {
	return func(s *scanner) error {
		counts := make([]int, len(children))
		for {
			tok, err := s.nextTag()
			if err != nil {
				return err
			}
			start, ok := tok.(xml.StartElement)
			if !ok {
				break
			}
			if err := s.readChild(start.Name.Local, children, counts); err != nil {
				return err
			}
		}
		for i, c := range children {
			if counts[i] < c.min {
				return s.refuse(fmt.Errorf("the element %s is missing", c.name))
			}
		}
		return nil
	}
}

func (s *scanner) readChild(name string, children []child, counts []int) error {
	i := slices.IndexFunc(children, func(c child) bool { return c.name == "" || strings.EqualFold(c.name, name) })
	if i < 0 {
		var names []string
		for _, c := range children {
			names = append(names, c.name)
		}
		return s.refuseToken("unknown element %.64s; want %s", name, alternatives(names))
	}
	c, number := children[i], 0
	if counts[i]++; counts[i] > c.max {
		return s.refuseToken("too many elements %.64s; the limit is %d", cmp.Or(c.name, name), c.max)
	}
	if c.max > 1 && c.name != "" {
		number = counts[i]
	}
	s.enter(name, number)
	defer s.leave()
	return c.read(s)
}

// alternatives returns "a, b or c".
func alternatives(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// verbatim reads a text in which white space matters, such as a key.
func verbatim(dst *string) reader {
	return func(s *scanner) (err error) {
		*dst, err = s.text()
		return err
	}
}

// value passes a text to parse, without surrounding white space.
func value(parse func(text string) error) reader {
	return func(s *scanner) error {
		text, err := s.text()
		if err != nil {
			return err
		}
		return s.refuse(parse(strings.TrimSpace(text)))
	}
}

// unwanted returns the error for an invalid text.
func unwanted(want, text string) error { return fmt.Errorf("want %s, got %.64q", want, text) }

func trimmed(dst *string) reader {
	return value(func(text string) error {
		*dst = text
		return nil
	})
}

func ignored() reader { return trimmed(new(string)) }

// oneOf reads one of the values, which may include the empty text.
func oneOf(dst *string, values ...string) reader {
	return value(func(text string) error {
		if *dst = text; slices.Contains(values, text) {
			return nil
		}
		return unwanted(alternatives(slices.DeleteFunc(slices.Clone(values), isEmpty)), text)
	})
}

func isEmpty(text string) bool { return text == "" }

// boolean reads a boolean. The empty text is false.
func boolean(dst *bool) reader {
	return value(func(text string) error {
		lower := strings.ToLower(text)
		if *dst = lower == "true" || lower == "1"; *dst || lower == "false" || lower == "0" || lower == "" {
			return nil
		}
		return unwanted("true or false", text)
	})
}

// integer reads a signed number of the given size in bits.
func integer(dst *int64, bits int) reader {
	return value(func(text string) (err error) {
		if *dst, err = strconv.ParseInt(text, 10, bits); err != nil {
			return unwanted(fmt.Sprintf("an integer of %d bits", bits), text)
		}
		return nil
	})
}

func integer64(dst *int64) reader { return integer(dst, 64) }

// allocated points dst to a new value if the element occurs, and fills it with the reader that item returns.
func allocated[T any](dst **T, item func(*T) reader) reader {
	return func(s *scanner) error {
		*dst = new(T)
		return item(*dst)(s)
	}
}

// parseTime parses ISO 8601 with a time zone, the HTTP dates that SDKs send, and further layouts.
func parseTime(text string, layouts ...string) (time.Time, error) {
	for _, layout := range append(layouts, time.RFC3339Nano, "Mon, 02 Jan 2006 15:04:05 GMT") {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC(), nil
		}
	}
	return time.Time{}, unwanted("a time such as 2030-01-31T00:00:00Z", text)
}
