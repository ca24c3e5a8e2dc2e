package config

import (
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/base/input"
)

// MovedAdmin is the address of the admin listener if the console or S3 takes its default one. It is fixed, so that commands and
// Prometheus can find it.
const MovedAdmin = "127.0.0.1:9061"

// placeListeners drops the listener of a console that is off, and moves the admin listener out of the way of one that is on, and of S3 on all addresses.
func (l *loader) placeListeners() {
	if !l.Console {
		l.ConsoleAddress = ""
	}
	adminHost, adminPort, _ := net.SplitHostPort(l.Admin)
	host, port, _ := net.SplitHostPort(l.ConsoleAddress)
	isTaken := port == adminPort && (IsWildcard(host) || host == adminHost || host == "localhost")
	if !l.IsSet("admin") && (isTaken || slices.Contains(l.S3, ":"+adminPort)) {
		l.Admin = MovedAdmin
	}
}

// IsSet reports whether the value of a setting was given, as opposed to being a default.
func (l Loaded) IsSet(name string) bool { return l.Sources[name] != "default" }

// originPattern matches SCHEME://HOST[:PORT], or the end of one after a wildcard.
var originPattern = regexp.MustCompile(`^(?:\*|[A-Za-z*][\w+.*-]*://[\w*\[])[\w.*:\]-]*/?$`)

func (c Config) checkURLs() (errs []error) {
	check := func(name, text, example string, mayHavePath bool) {
		u, err := url.Parse(text)
		isValid := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.User == nil &&
			!strings.ContainsAny(text, "?# ") && (mayHavePath || u.Path == "")
		if text != "" && !isValid {
			errs = append(errs, input.Invalid(name, "want a URL like %s", example)) // the text may have a password
		}
	}
	check("console-url", c.ConsoleURL, "https://example.com/console", true)
	check("s3-url", c.S3URL, "https://s3.example.com, without a path", false)
	check("website-url", c.Website.URL, "https://sites.example.net, without a path", false)
	for _, origin := range c.CORSOrigins {
		if !originPattern.MatchString(origin) || strings.Count(origin, "*") > 1 {
			errs = append(errs, input.Invalid("cors-origins", "%q is not an origin like https://app.example.com, without a path and with at most one *", origin))
		}
	}
	return errs
}
