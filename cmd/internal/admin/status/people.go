package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// addPeople adds the report of one gateway. All gateways read the same records, and most ask the same providers.
func addPeople(all *adminapi.People, one adminapi.People) {
	all.Problems = slices.Compact(slices.Sorted(slices.Values(slices.Concat(all.Problems, one.Problems))))
	all.Lapsing = slices.Concat(all.Lapsing, one.Lapsing)
	slices.SortFunc(all.Lapsing, func(a, b adminapi.LapsingPerson) int {
		return cmp.Or(strings.Compare(a.User, b.User), a.Lapses.Compare(b.Lapses))
	})
	all.Lapsing = slices.CompactFunc(all.Lapsing, func(a, b adminapi.LapsingPerson) bool { return a.User == b.User })
}

func peopleFindings(people adminapi.People) (out findings) {
	out.addIf(len(people.Problems) > 0, Finding{
		Kind: "people_unchecked", Level: Warning, Title: "Some people cannot be checked at their provider, so they keep their access even if they leave.",
		Lines: people.Problems, Step: "Find the cause with `catena sign-in test NAME`. If somebody has left, run `catena user disable USER`.",
	})
	var lapsing []string
	for _, p := range people.Lapsing {
		lapsing = append(lapsing, fmt.Sprintf("%s%s: %s", p.User, when(p.Email != "", " <"+p.Email+">"), p.Lapses.UTC().Format("2006-01-02 15:04 UTC")))
	}
	out.addIf(len(lapsing) > 0, Finding{
		Kind: "people_lapsing", Level: Warning, Title: "Keys of " + phrase.CountOf(len(lapsing), "user") + " are in use, and will pause within a week.",
		Lines: lapsing, Step: "Ask those who still work here to sign in at the console once.",
	})
	return out
}
