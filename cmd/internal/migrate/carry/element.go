package carry

import (
	"bytes"
	"encoding/xml"
	"slices"
	"strings"
)

// element is any XML element, without its attributes. It lets a setting lose single parts before the gateway's strict decoders see it.
type element struct {
	XMLName  xml.Name
	Text     string     `xml:",chardata"`
	Children []*element `xml:",any"`
}

func (e *element) name() string { return e.XMLName.Local }

// find returns the first descendant with a path, or an empty element.
func (e *element) find(path ...string) *element {
	for _, name := range path {
		i := slices.IndexFunc(e.Children, func(c *element) bool { return c.name() == name })
		if i < 0 {
			return &element{}
		}
		e = e.Children[i]
	}
	return e
}

// remove removes and returns the children for which drop returns true.
func (e *element) remove(drop func(*element) bool) (removed []*element) {
	e.Children = slices.DeleteFunc(e.Children, func(c *element) bool {
		isDropped := drop(c)
		if isDropped {
			removed = append(removed, c)
		}
		return isDropped
	})
	return removed
}

// values returns the words in an element and its descendants.
func (e *element) values() []string {
	words := strings.Fields(e.Text)
	for _, c := range e.Children {
		words = append(words, c.values()...)
	}
	return words
}

// hasEffect reports whether an element has a value other than the defaults of S3's settings.
func (e *element) hasEffect() bool {
	return e.name() == "EventBridgeConfiguration" || slices.ContainsFunc(e.Children, (*element).hasEffect) ||
		!slices.Contains([]string{"", "false", "Disabled", "Suspended", "BucketOwner"}, strings.TrimSpace(e.Text))
}

func (e *element) encode() *bytes.Buffer {
	b := bytes.NewBufferString("<" + e.name() + ">")
	_ = xml.EscapeText(b, []byte(e.Text)) // a buffer does not fail
	for _, c := range e.Children {
		b.Write(c.encode().Bytes())
	}
	b.WriteString("</" + e.name() + ">")
	return b
}
