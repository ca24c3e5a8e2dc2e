package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// printScrub prints one line about the scrub of all stores.
func printScrub(b *strings.Builder, stores []adminapi.Store) {
	stores = StoresInUse(stores)
	if !slices.ContainsFunc(stores, func(s adminapi.Store) bool { return s.Scrub != nil }) {
		return
	}
	fmt.Fprintf(b, "scrub: %s\n", ScrubText(stores, "store"))
}

// ScrubText describes the last and the next pass of stores that are in use. noun is the word for one.
func ScrubText(stores []adminapi.Store, noun string) string {
	return verifiedText(stores, noun) + "; " + scheduleText(stores, noun)
}

func verifiedText(stores []adminapi.Store, noun string) string {
	var began []time.Time
	for _, s := range stores {
		if s.Scrub != nil && !s.Scrub.LastBegan.IsZero() {
			began = append(began, s.Scrub.LastBegan)
		}
	}
	if len(began) == 0 {
		return "no complete pass yet"
	}
	return fmt.Sprintf("%d of %s verified since %s", len(began), phrase.CountOf(len(stores), noun), slices.MinFunc(began, time.Time.Compare).Format(time.RFC3339))
}

func scheduleText(stores []adminapi.Store, noun string) string {
	var next []time.Time
	running, left := 0, int64(0)
	for _, s := range stores {
		switch {
		case s.Scrub == nil:
		case !s.Scrub.Began.IsZero():
			running, left = running+1, left+s.Scrub.BytesLeft
		case !s.Scrub.Next.IsZero():
			next = append(next, s.Scrub.Next)
		}
	}
	switch {
	case running > 0:
		return fmt.Sprintf("running on %s, about %s left, %s", phrase.CountOf(running, noun), phrase.FormatSize(left), paceText(stores))
	case slices.ContainsFunc(next, time.Now().After):
		return "the next pass is about to begin"
	case len(next) > 0:
		return "next pass at " + slices.MinFunc(next, time.Time.Compare).Format(time.RFC3339)
	}
	return "turned off by --scrub-interval 0"
}

// paceText describes the speed of the running passes.
func paceText(stores []adminapi.Store) string {
	var deadline time.Time
	for _, s := range stores {
		switch {
		case s.Scrub == nil:
		case s.Scrub.Requested:
			return "at full speed (`catena scrub --stop` stops it)"
		case s.Scrub.Deadline.After(deadline):
			deadline = s.Scrub.Deadline
		}
	}
	return "with pauses for clients, due to end by " + deadline.Format(time.RFC3339)
}

// ScrubProblems returns what a scrub has left damaged or unverified. s may be nil.
func ScrubProblems(s *adminapi.Scrub) []string {
	switch {
	case s == nil:
		return nil
	case s.Error != "":
		return append([]string{"the pass cannot continue: " + s.Error}, s.Problems...)
	}
	return s.Problems
}
