package website

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"catena/s3api/route"
)

// MaxRules is the maximum number of routing rules, as at Amazon.
const MaxRules = 50

// Config is the website setting of a bucket. It has either RedirectAll or Index.
type Config struct {
	// RedirectAll has only a Host and a Protocol.
	RedirectAll *Redirect
	// Index is the name of the file that stands for its folder.
	Index string
	// ErrorKey is the object that is sent with the status of a missing or private one. It is optional.
	ErrorKey string
	Rules    []Rule
}

// Rule redirects the keys with a prefix.
type Rule struct {
	Prefix string
	// OnStatus limits the rule to reads that fail with this status. If it is 0, the rule applies before any read.
	OnStatus int64
	Redirect
}

// Redirect describes another address. A zero field keeps that part of the requested one.
type Redirect struct {
	// Host may have a port and a path.
	Protocol, Host string
	// NewKey replaces the whole key, and NewPrefix the Prefix of the rule. Both may be empty, or begin a query or a fragment.
	NewKey, NewPrefix *string
	// Status defaults to 301. With 200, the rule is no redirect: it answers with the object NewKey.
	Status int64
}

// Validate returns the first defect of the setting.
func (c *Config) Validate() error {
	switch {
	case c.RedirectAll != nil && (c.Index != "" || c.ErrorKey != "" || len(c.Rules) > 0):
		return errors.New("a website that redirects all requests can have no index document, error document or routing rules")
	case c.RedirectAll != nil && c.RedirectAll.Host == "":
		return errors.New("a redirect of all requests needs a host name")
	case c.RedirectAll != nil:
		return c.RedirectAll.validate()
	case c.Index == "":
		return errors.New("a website needs an index document, such as index.html, unless it redirects all requests")
	case strings.Contains(c.Index, "/"):
		return errors.New("the index document must be a name without a slash, such as index.html")
	case max(len(c.Index), len(c.ErrorKey)) > route.MaxKeyLength:
		return fmt.Errorf("the name of a document can have at most %d bytes", route.MaxKeyLength)
	case len(c.Rules) > MaxRules:
		return fmt.Errorf("a website can have at most %d routing rules", MaxRules)
	}
	for i, r := range c.Rules {
		if err := r.validate(); err != nil {
			return fmt.Errorf("routing rule %d: %w", i+1, err)
		}
	}
	return nil
}

func (r Rule) validate() error {
	if r.OnStatus != 0 && (r.OnStatus < 400 || r.OnStatus > 599) {
		return fmt.Errorf("the error code %d is not between 400 and 599", r.OnStatus)
	}
	if r.Status != statusOK {
		return r.Redirect.validate()
	}
	if r.OnStatus != 403 && r.OnStatus != 404 || r.NewKey == nil || *r.NewKey == "" || r.NewPrefix != nil || r.Address() != "" {
		return errors.New("the code 200 is not a redirect, so it needs the error code 403 or 404, a new key, and nothing else")
	}
	return Redirect{NewKey: r.NewKey}.validate()
}

// statusOK in a rule is an extension of Amazon's setting. Nobody gets it unasked, because Amazon refuses that code.
const statusOK = 200

// AppRule returns the rule with which a single-page application answers its deep links.
func AppRule(index string) Rule {
	return Rule{OnStatus: 404, Redirect: Redirect{NewKey: &index, Status: statusOK}}
}

// ServesObject reports whether the rule answers with an object instead of a redirect.
func (r Rule) ServesObject() bool { return r.Status == statusOK }

func (r Redirect) validate() error {
	isLong := func(key *string) bool { return key != nil && len(*key) > route.MaxKeyLength }
	switch {
	case r == Redirect{}:
		return errors.New("the redirect needs a host name, a protocol, a new key or a new prefix")
	case r.Protocol != "" && r.Protocol != "http" && r.Protocol != "https":
		return fmt.Errorf("the protocol %.20q is neither http nor https", r.Protocol)
	case r.Host != "" && !isHost(r.Host):
		return fmt.Errorf("%.100q is not a host name like www.example.com, without a protocol", r.Host)
	case r.NewKey != nil && r.NewPrefix != nil:
		return errors.New("a redirect can replace the key or its prefix, but not both")
	case isLong(r.NewKey) || isLong(r.NewPrefix):
		return fmt.Errorf("a new key or prefix can have at most %d bytes", route.MaxKeyLength)
	case !slices.Contains([]int64{0, 301, 302, 303, 307, 308}, r.Status):
		return fmt.Errorf("the redirect code %d is not 301, 302, 303, 307 or 308", r.Status)
	}
	return nil
}

func isHost(text string) bool {
	isOdd := func(r rune) bool { return r <= ' ' || r >= unicode.MaxASCII || strings.ContainsRune(`?#\`, r) }
	if len(text) > route.MaxKeyLength || strings.ContainsFunc(text, isOdd) || strings.Contains(text, "://") {
		return false
	}
	u, err := url.Parse("http://" + text)
	return err == nil && u.Hostname() != "" && u.User == nil
}

// RedirectTo returns the redirect to a host name, which may follow a protocol. Config.Validate checks the result.
func RedirectTo(address string) Redirect {
	protocol, host, hasProtocol := strings.Cut(address, "://")
	if !hasProtocol {
		protocol, host = "", address
	}
	return Redirect{Protocol: strings.ToLower(protocol), Host: strings.TrimSuffix(host, "/")}
}

// Address is the inverse of RedirectTo.
func (r Redirect) Address() string { return strings.TrimPrefix(r.Protocol+"://"+r.Host, "://") }
