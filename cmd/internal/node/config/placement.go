package config

import (
	"path/filepath"
	"strings"
	"unicode"

	"catena/chain"
	"catena/cmd/internal/base/input"
)

// This file defines the settings for the failure domains and classes of the stores.

// maxDomain is the maximum length of the name of a zone, rack or host, in bytes.
const maxDomain = 253

// ClassOf returns the class that the settings name for a directory: ssd, hdd, or "". The path is absolute.
func (c Config) ClassOf(path string) (class string) {
	for _, item := range c.Classes {
		dir, named := splitClass(item)
		if abs, _ := filepath.Abs(dir); abs == path { // without a working directory, a relative path matches nothing
			class = named
		}
	}
	return class
}

// splitClass splits DIR=CLASS. DIR may contain the separator.
func splitClass(item string) (dir, class string) {
	i := strings.LastIndexByte(item, '=')
	return item[:max(i, 0)], item[i+1:]
}

func (c Config) checkPlacement() (errs []error) {
	for _, s := range [][2]string{{"zone", c.Zone}, {"rack", c.Rack}, {"host", c.Host}} {
		if len(s[1]) > maxDomain || strings.ContainsFunc(s[1], func(r rune) bool { return !unicode.IsPrint(r) || r == ' ' }) {
			errs = append(errs, input.Invalid(s[0], "%q is not a name of at most %d printable characters without spaces", s[1], maxDomain))
		}
	}
	for _, item := range c.Classes {
		if dir, class := splitClass(item); dir == "" || class != chain.ClassSSD && class != chain.ClassHDD {
			errs = append(errs, input.Invalid("class", "%q is not DIR=ssd or DIR=hdd", item))
		}
	}
	return errs
}
