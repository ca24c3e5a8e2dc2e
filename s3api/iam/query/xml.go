package query

import (
	"encoding/xml"
	"fmt"
	"net/url"
	"strings"
	"time"
)

// fragment is well-formed XML. Data enters it only through text, which escapes it.
type fragment string

// element returns an element with children.
func element(name string, children ...fragment) fragment {
	var b strings.Builder
	b.WriteString("<" + name + ">")
	for _, child := range children {
		b.WriteString(string(child))
	}
	b.WriteString("</" + name + ">")
	return fragment(b.String())
}

// text returns an element with a string, number, bool or time.
func text(name string, value any) fragment {
	if t, ok := value.(time.Time); ok {
		value = t.UTC().Format(time.RFC3339)
	}
	var b strings.Builder
	_ = xml.EscapeText(&b, fmt.Append(nil, value)) // a Builder cannot fail
	return element(name, fragment(b.String()))
}

// optionalText is like text, but omits the element if the value is empty.
func optionalText(name, value string) fragment {
	if value == "" {
		return ""
	}
	return text(name, value)
}

// optionalTime is like text, but omits the element for the zero time.
func optionalTime(name string, t time.Time) fragment {
	if t.IsZero() {
		return ""
	}
	return text(name, t)
}

// policyText returns an element with a policy document, which IAM percent-encodes.
func policyText(name, document string) fragment {
	return text(name, strings.ReplaceAll(url.QueryEscape(document), "+", "%20"))
}

// list returns an element with one child for each item.
func list[T any](name string, items []T, render func(T) fragment) fragment {
	children := make([]fragment, len(items))
	for i, item := range items {
		children[i] = render(item)
	}
	return element(name, children...)
}

func member(fields ...fragment) fragment { return element("member", fields...) }

func textMember(value string) fragment { return text("member", value) }

// response returns the document for a successful call. It always has a result element, because
// SDKs require one even for some actions without output.
func response(a action, result fragment, requestID string) []byte {
	return fmt.Appendf(nil, `<%sResponse xmlns="https://%s.amazonaws.com/doc/%s/">%s%s</%[1]sResponse>`, a.name, a.api.name, a.api.version,
		element(a.name+"Result", result), element("ResponseMetadata", text("RequestId", requestID)))
}
