package access

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

const pageSize = 50

// entryList is one page of a list of users, groups, roles or policies.
type entryList struct {
	Entries []iamclient.Entry
	Search  string
	// Matches counts the entries on all pages.
	Matches     int
	Page, Pages int
	// Previous and Next are the addresses of the adjacent pages, or empty.
	Previous, Next string
	May            permits
}

// openList returns the page of a list that the request asks for, and remembers it as the user's place.
func openList(r *web.Request, list string, kind iamclient.Kind, all []iamclient.Entry) entryList {
	l := entryList{Search: field(r, "search"), May: permits{r: r, kind: kind}}
	matches := web.Matcher(l.Search)
	found := slices.DeleteFunc(all, func(e iamclient.Entry) bool { return !matches(e.Name) && (e.Person == nil || !matches(e.Person.Name)) })
	slices.SortFunc(found, func(a, b iamclient.Entry) int { return web.CompareNames(a.Name, b.Name) })
	l.Matches, l.Pages = len(found), (len(found)+pageSize-1)/pageSize
	// A deletion can remove the last page, so any number leads to the nearest page that exists.
	wanted, _ := strconv.Atoi(r.FormValue("page"))
	l.Page = max(1, min(wanted, l.Pages))
	l.Entries = found[(l.Page-1)*pageSize : min(l.Page*pageSize, len(found))]

	address := func(page int) string { return web.URL(list, "search", l.Search, "page", page) }
	if l.Page > 1 {
		l.Previous = address(l.Page - 1)
	}
	if l.Page < l.Pages {
		l.Next = address(l.Page + 1)
	}
	r.RememberPlace(address(l.Page))
	return l
}

// summary is a row in a list of identities. It has only what the user could read on the identity's own page.
type summary struct {
	iamclient.Entry
	Policies, Groups     []string
	Keys, Members        int
	HasPassword, MayOpen bool
}

// summarize reads the gateway's copy of the identities, because IAM would need five calls for each row.
func summarize(r *web.Request, kind iamclient.Kind, entries []iamclient.Entry) ([]summary, error) {
	snapshot, err := r.Identities()
	if err != nil {
		return nil, err
	}
	rows := make([]summary, len(entries))
	for i, entry := range entries {
		rows[i].Entry = entry
		if e := snapshot.ByARN(entry.ARN); e != nil {
			rows[i].fill(snapshot, permits{r: r, kind: kind, target: e})
		}
	}
	return rows, nil
}

func (s *summary) fill(snapshot *iam.Snapshot, may permits) {
	e := may.target
	s.MayOpen = may.Do("Get{Kind}")
	if may.Do("List{Kind}Policies") {
		for _, name := range slices.Sorted(maps.Keys(e.Inline)) {
			preset := describePreset(may.r, e.Inline[name])
			if preset != "" && may.Do("Get{Kind}Policy") {
				name = preset
			}
			s.Policies = append(s.Policies, name)
		}
	}
	if may.Do("ListAttached{Kind}Policies") {
		s.Policies = append(s.Policies, namesOf(snapshot, e.Attached)...)
	}
	if may.Do("ListGroupsForUser") {
		s.Groups = namesOf(snapshot, e.Groups)
	}
	if may.Do("ListAccessKeys") {
		s.Keys, s.HasPassword = len(e.Keys), e.KeyIndex(e.Name) >= 0
	}
	if s.HasPassword {
		s.Keys--
	}
	if p := s.Person; p != nil {
		s.Groups, s.Policies = append(s.Groups, p.Groups...), append(s.Policies, p.Policies...)
	}
	if s.MayOpen {
		s.Members = snapshot.CountReferrers(e.ID, e.Account)
	}
}

// namesOf returns the names of entities. One that is lost goes by its id, as in IAM.
func namesOf(snapshot *iam.Snapshot, ids []string) []string {
	names := slices.Clone(ids)
	for i, id := range ids {
		if e := snapshot.ByID(id); e != nil {
			names[i] = e.Name
		}
	}
	return names
}

// shortList joins a few names, and counts the others.
func shortList(names []string) string {
	const shown = 4
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:shown], ", ") + " and " + strconv.Itoa(len(names)-shown) + " more"
}
