package main

import (
	"fmt"
	"strings"

	"catena/cmd/internal/admin"
)

// maxShownTablets limits the tablets in the text of a status. The JSON has all.
const maxShownTablets = 10

// printTablets prints the tablets that are large, hot or splitting.
func printTablets(b *strings.Builder, tablets []admin.Tablet) {
	for _, t := range tablets[:min(len(tablets), maxShownTablets)] {
		var states []string
		if t.Large {
			states = append(states, fmt.Sprintf("large (%s)", formatSize(t.Bytes)))
		}
		if t.Hot {
			states = append(states, fmt.Sprintf("hot (%d writes and %d reads a second)", t.Writes, t.Reads))
		}
		if t.Splitting {
			states = append(states, "splitting")
		}
		fmt.Fprintf(b, "  tablet %d is %s: %s\n", t.ID, strings.Join(states, " and "), t.Next)
	}
	if n := len(tablets) - maxShownTablets; n > 0 {
		fmt.Fprintf(b, "  and %s; --json lists all\n", countOf(n, "more such tablet"))
	}
}
