package website

import (
	"cmp"
	"fmt"
	"strings"
)

// Page is the address that a browser has requested.
type Page struct {
	Protocol, Host string
	// Key is the decoded path without its first slash.
	Key      string
	RawQuery string
}

// IsFolder reports whether the page stands for the index document of a folder.
func (p Page) IsFolder() bool { return p.Key == "" || strings.HasSuffix(p.Key, "/") }

// AsFolder returns the address of the page with a slash at its end.
func (p Page) AsFolder() string {
	p.Key += "/"
	return Rule{}.location(p)
}

// Route returns the redirect of the first rule that applies to a page, or 0 and "". failure is the status with which the
// read has failed, or 0 before the read. With the status 200, location is the key of the object to send.
func (c *Config) Route(p Page, failure int) (status int, location string) {
	rules := c.Rules
	if c.RedirectAll != nil {
		rules = []Rule{{Redirect: *c.RedirectAll}}
	}
	for _, r := range rules {
		switch {
		case int(r.OnStatus) != failure || !strings.HasPrefix(p.Key, r.Prefix):
		case r.ServesObject():
			return statusOK, *r.NewKey
		default:
			return cmp.Or(int(r.Status), 301), r.location(p)
		}
	}
	return 0, ""
}

// location returns only a path if the rule stays on the site. That is right behind any proxy.
func (r Rule) location(p Page) string {
	path := EscapeKey(p.Key)
	if r.NewKey != nil {
		path = escape(*r.NewKey, urlSyntax)
	} else if r.NewPrefix != nil {
		path = escape(*r.NewPrefix, urlSyntax) + EscapeKey(p.Key[len(r.Prefix):])
	}
	if p.RawQuery != "" && !strings.ContainsAny(path, "?#") {
		path += "?" + escape(p.RawQuery, urlSyntax)
	}
	if r.Protocol != "" || r.Host != "" {
		return cmp.Or(r.Protocol, p.Protocol) + "://" + cmp.Or(r.Host, p.Host) + "/" + path
	}
	if strings.HasPrefix(path, "/") { // a browser takes what follows two slashes for a host
		path = "%2F" + path[1:]
	}
	return "/" + path
}

// urlSyntax has the characters that keep their meaning in a replacement, as in "#!/" and "resize?key=".
const urlSyntax = "/?#%!$&'()*+,;=:@[]"

// EscapeKey returns a key as the path of a URL, without a first slash.
func EscapeKey(key string) string { return escape(key, "/") }

func escape(text, kept string) string {
	const unreserved = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~"
	out := make([]byte, 0, len(text))
	for _, c := range []byte(text) {
		if strings.IndexByte(unreserved, c) >= 0 || strings.IndexByte(kept, c) >= 0 {
			out = append(out, c)
		} else {
			out = fmt.Appendf(out, "%%%02X", c)
		}
	}
	return string(out)
}
