package main

import (
	"strings"
	"unicode"
)

// This file keeps the texts of other nodes from controlling an operator's terminal.

// printable returns s with a question mark for each character that is not printable, except for those in keep.
func printable(s, keep string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) && !strings.ContainsRune(keep, r) {
			return '?'
		}
		return r
	}, s)
}

// cleanTexts makes each text that `catena status` shows of a view one printable line, so that it cannot pass for advice.
func (v *nodeView) cleanTexts() {
	clean := func(texts ...*string) {
		for _, s := range texts {
			*s = printable(*s, "")
		}
	}
	clean(&v.StateDirError, &v.Expiry.Error, &v.AuditLogError)
	for i := range v.DeadVoters {
		clean(&v.DeadVoters[i].Reason)
	}
	for i := range v.Ignored {
		clean(&v.Ignored[i].Path, &v.Ignored[i].Reason)
	}
	for id, s := range v.Stores {
		clean(&s.Path, &s.Inaccessible, &s.DeleteError, &s.ReplaceError)
		if s.Space != nil {
			clean(&s.Space.Device, &s.Space.Disk, &s.Space.Machine)
		}
		if s.Scrub != nil {
			clean(&s.Scrub.Error)
			for i := range s.Scrub.Problems {
				clean(&s.Scrub.Problems[i])
			}
		}
		v.Stores[id] = s
	}
}
