package master

import (
	"fmt"
	"strings"
	"unicode"
)

// This file bounds the texts of other nodes. They reach the log, every map, and operators' terminals.

// Limits in bytes. Those of hosts and addresses match the settings and the transport.
const (
	maxHost    = 253
	maxAddress = 512
	maxText    = 1024
)

// checkTexts returns an error if the host or the address of a heartbeat is invalid. It only cleans the other texts: an odd
// directory name or error message must not keep a node out.
func (h *Heartbeat) checkTexts() error {
	if h.Node.Host != cleanText(h.Node.Host, maxHost) {
		return fmt.Errorf("host is not a name of at most %d printable bytes", maxHost)
	}
	if h.Node.Address != cleanText(h.Node.Address, maxAddress) {
		return fmt.Errorf("address is not a text of at most %d printable bytes", maxAddress)
	}
	clean := func(s *string) { *s = cleanText(*s, maxText) }
	for i := range h.Stores {
		r := &h.Stores[i]
		clean(&r.Lost)
		if r.Offer != nil {
			for level := range r.Offer.Store.Domain {
				clean(&r.Offer.Store.Domain[level])
			}
		}
	}
	for i := range h.Reports {
		clean(&h.Reports[i].Detail)
	}
	for i := range h.Dirs {
		clean(&h.Dirs[i].Role)
		clean(&h.Dirs[i].Reason)
	}
	return nil
}

// cleanText returns at most limit bytes of s, with a question mark for everything that is not printable.
func cleanText(s string, limit int) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, strings.ToValidUTF8(s[:min(len(s), limit)], "?"))
}

// firstLine returns the first line of an error, which says what failed. A plan has one line per change, and
// reasons are part of it.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
