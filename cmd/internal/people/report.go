package people

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/people/openid"
	"catena/s3api/iam"
)

// maxProblems limits what one provider adds to the status. The causes are usually the same for all people.
const maxProblems = 5

// Report returns what needs attention as of the last check. It does no I/O.
func (s *Service) Report() (report adminapi.People) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, provider := range slices.Sorted(maps.Keys(s.problems)) {
		problems := s.problems[provider]
		for _, problem := range problems[:min(len(problems), maxProblems)] {
			report.Problems = append(report.Problems, provider+": "+phrase.Printable(problem, ""))
		}
		if more := len(problems) - maxProblems; more > 0 {
			report.Problems = append(report.Problems, fmt.Sprintf("%s: and %d more", provider, more))
		}
	}
	report.Problems, report.Lapsing = append(report.Problems, s.review.Problems...), s.review.Lapsing
	return report
}

// reviewRecords updates the part of the report that follows from the records.
func (s *Service) reviewRecords(snapshot *iam.Snapshot, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.review = adminapi.People{}
	if snapshot.Site().CheckWrite() != nil { // the other site checks these people
		return
	}
	unchecked := map[string]int{}
	for _, user := range snapshot.People() {
		p := user.Person
		if user.Disabled || !p.Left.IsZero() || p.HasLapsed(now) {
			continue
		}
		if !s.canConfirm(p) {
			unchecked[p.Provider]++
		}
		if p.LapsesSoon(now) && hasKeyInUse(user, now) {
			s.review.Lapsing = append(s.review.Lapsing, adminapi.LapsingPerson{User: user.Name, Email: phrase.Printable(cmp.Or(p.Claims["email"]...), ""), Lapses: p.Lapses})
		}
		if p.IsDoubtful {
			s.review.Problems = append(s.review.Problems, fmt.Sprintf("%s: user %s: the last token lacked the claim of groups or policies; they may have lost the last one", p.Provider, user.Name))
		}
	}
	s.review.Problems = s.review.Problems[:min(len(s.review.Problems), maxProblems)]
	for _, provider := range slices.Sorted(maps.Keys(unchecked)) {
		s.review.Problems = append(s.review.Problems, fmt.Sprintf("%s: the provider of %s is not set up here, or has another issuer now",
			provider, phrase.CountOf(unchecked[provider], "user")))
	}
}

// canConfirm reports whether this gateway has the provider of a person.
func (s *Service) canConfirm(p *iam.Person) bool {
	if p.Provider == iam.LDAP {
		return s.HasLDAP()
	}
	return slices.ContainsFunc(s.openID, func(c *openid.Client) bool {
		return c.Provider == p.Provider && cmp.Or(c.KnownIssuer(), p.Issuer) == p.Issuer
	})
}

// hasKeyInUse reports whether a lapse would probably stop a program. A key that has just been made counts too.
func hasKeyInUse(user *iam.Entity, now time.Time) bool {
	recently := now.Add(-2 * iam.LapseWarning)
	return slices.ContainsFunc(user.Keys, func(k iam.AccessKey) bool {
		return k.Active && (user.Person.Used[k.ID].After(recently) || k.Created.After(recently))
	})
}
