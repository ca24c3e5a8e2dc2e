package operate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// describeStores describes where the stores of some lost chains are, and why and since when they are away.
func describeStores(stores []adminapi.LostStore, chains []adminapi.LostChain) string {
	var b strings.Builder
	for _, s := range stores {
		if !slices.ContainsFunc(chains, func(c adminapi.LostChain) bool { return slices.Contains(c.Stores, s.ID) }) {
			continue
		}
		fmt.Fprintf(&b, "  %s\n", DescribeStore(&s))
		if s.Obstacle != "" {
			fmt.Fprintf(&b, "    its chains cannot be given up now, because %s\n", s.Obstacle)
		} else if !s.AwaitedUntil.IsZero() {
			fmt.Fprintf(&b, "    it may only be restarting, so the masters wait for it until %s\n", s.AwaitedUntil.Format(time.RFC3339))
		}
	}
	return phrase.Printable(b.String(), "\n")
}

// DescribeStore describes where a store is, and why and since when it is away.
func DescribeStore(s *adminapi.LostStore) string {
	return fmt.Sprintf("store %.8s (host %s, directory %s): %s", s.ID, cmp.Or(s.Host, "unknown"), cmp.Or(s.Path, "unknown"), describeAbsence(s))
}

func describeAbsence(s *adminapi.LostStore) string {
	if s.State == "live" {
		return "live, but without a usable replica of these chains"
	}
	text := s.State
	if !s.AwaySince.IsZero() {
		text += " since " + s.AwaySince.Format(time.RFC3339)
	}
	if s.AwayOrLonger {
		text += " or longer"
	}
	if s.Reason != "" {
		text += ": " + s.Reason
	}
	return text
}
