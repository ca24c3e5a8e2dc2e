package people

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/people/ldapdir"
	"catena/cmd/internal/people/openid"
	"catena/s3api/iam"
)

const (
	// tick is the pause after a failed check, and how often the last uses of keys are saved.
	tick = time.Minute
	// minMassDeparture is the number of people from which wrong settings are more likely than that they have all left at once.
	minMassDeparture = 3
	// outageGrace is the time that people have at least to sign in after their provider has returned.
	outageGrace = 3 * 24 * time.Hour
)

// Run checks the providers until ctx ends. Every gateway does, so no check depends on which of them is up.
func (s *Service) Run(ctx context.Context) {
	interval := s.cfg.LDAP.CheckInterval
	var due time.Time
	for {
		pause := min(tick, interval)
		snapshot, err := s.cfg.Directory.Current(ctx)
		if err != nil { // the users cannot be read, which their directory logs
			pause = time.Second
		} else {
			began := time.Now()
			s.reviewRecords(snapshot, began)
			if !began.Before(due) && s.check(ctx, snapshot) {
				due = began.Add(interval)
			}
		}
		if err := s.cfg.Directory.SaveUses(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn("cannot save the last use of keys", "err", err)
		}
		if retry.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// check checks each provider, and reports whether all have answered.
func (s *Service) check(ctx context.Context, snapshot *iam.Snapshot) (isComplete bool) {
	users := map[string][]*iam.Entity{}
	for _, user := range snapshot.People() {
		users[user.Person.Provider] = append(users[user.Person.Provider], user)
	}
	isComplete = true
	record := func(provider string, doubts []string, err error) {
		if err != nil {
			isComplete, doubts = false, append([]string{err.Error()}, doubts...)
		}
		if ctx.Err() == nil {
			s.setProblems(provider, doubts)
		}
	}
	if s.HasLDAP() {
		doubts, err := s.checkLDAP(ctx, snapshot, users[iam.LDAP])
		record(iam.LDAP, doubts, err)
	}
	for _, client := range s.openID {
		record(client.Provider, nil, s.checkOpenID(ctx, client, users[client.Provider]))
	}
	return isComplete
}

func (s *Service) setProblems(provider string, problems []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch had := len(s.problems[provider]) > 0; {
	case !had && len(problems) > 0:
		s.cfg.Log.Warn("cannot check people at their provider", "provider", provider, "err", problems[0])
	case had && len(problems) == 0:
		s.cfg.Log.Info("check of people resumed", "provider", provider)
	}
	s.problems[provider] = problems
}

// answers is what one check of the directory has found.
type answers struct {
	// changes has the new record of each user whose record is outdated, or nil for one who has left.
	changes map[string]*iam.Person
	// present counts the people whom the directory has.
	present int
	// gone has the names of the users who still have access, and whom it lacks. For hidden of them, an enabled entry is at their DN:
	// the filter no longer admits it, or it has another id.
	gone   []string
	hidden int
	doubts []string
}

// isImplausible reports whether the departures probably come from a wrong filter, another server, or a rebuilt directory.
func (a *answers) isImplausible() bool {
	return a.present == 0 && len(a.gone) >= minMassDeparture || a.hidden > a.present && a.hidden >= minMassDeparture
}

// checkLDAP stores who has left or changed. It returns the reasons for which it has left some people unchanged.
func (s *Service) checkLDAP(ctx context.Context, snapshot *iam.Snapshot, users []*iam.Entity) (doubts []string, err error) {
	conn, err := s.cfg.LDAP.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	began := time.Now()
	a := answers{changes: map[string]*iam.Person{}}
	for _, user := range users {
		if err := a.ask(conn, user, groupsInUse(snapshot, user)); err != nil {
			return a.doubts, err
		}
	}
	// This comes last, because the directory may have been emptied during the check.
	if err := conn.CheckHasPeople(); err != nil {
		return nil, err
	}
	switch names := fmt.Sprintf("%.500s", strings.Join(a.gone, ", ")); {
	case a.isImplausible():
		maps.DeleteFunc(a.changes, func(_ string, p *iam.Person) bool { return p == nil })
		a.doubts = slices.Insert(a.doubts, 0, fmt.Sprintf("%d of %d people are missing at once, so the settings may be wrong, or the directory has been rebuilt: %s",
			len(a.gone), len(a.gone)+a.present, names))
	case len(a.gone) > 0 && snapshot.Site().CheckWrite() != nil:
		a.doubts = slices.Insert(a.doubts, 0, "these users have left, but can read here until the other site has noticed it: "+names)
	}
	return a.doubts, s.cfg.Directory.UpdatePeople(ctx, slices.Sorted(maps.Keys(a.changes)), func(tx *iam.Tx, id string) error {
		return s.applyAnswer(tx, id, a.changes[id], began)
	})
}

// ask adds the directory's answer about one person. It returns an error only if the connection has failed, so that one
// odd entry cannot keep the others from being checked.
func (a *answers) ask(conn *ldapdir.Conn, user *iam.Entity, earlierGroups []string) error {
	old, asked := user.Person, time.Now().UTC()
	e, err := conn.FindAgain(old)
	p := iam.Person{Account: user.Account, Provider: iam.LDAP, Subject: e.Subject, Name: strings.ToLower(e.Name), DN: e.DN, Confirmed: asked}
	if err == nil {
		a.present++
		p.Groups, err = conn.Groups(e, earlierGroups)
	}
	switch {
	case errors.Is(err, ldapdir.ErrNoSuchPerson):
		a.addDeparture(conn, user)
	case conn.IsBroken(err):
		return err
	case err != nil && old.Left.IsZero() && !user.Disabled:
		a.doubts = append(a.doubts, fmt.Sprintf("user %s: %v", user.Name, err))
	case err == nil && p.IsNewsTo(old):
		a.changes[user.ID] = &p
	}
	return nil
}

func (a *answers) addDeparture(conn *ldapdir.Conn, user *iam.Entity) {
	if !user.Person.Left.IsZero() {
		return
	}
	a.changes[user.ID] = nil
	if user.Disabled {
		return
	}
	a.gone = append(a.gone, user.Name)
	if _, err := conn.FindAnyAt(user.Person.DN); !errors.Is(err, ldapdir.ErrNoSuchPerson) {
		a.hidden++
	}
}

// applyAnswer stores one of answers.changes. A record that has only a DN counts as left if the entry there belongs to another user.
func (s *Service) applyAnswer(tx *iam.Tx, id string, p *iam.Person, asked time.Time) error {
	if p != nil {
		if user := tx.FindPerson(p); user != nil && user.ID == id {
			_, err := tx.Confirm(*p)
			return err
		}
	}
	if user := tx.ByID(id); user != nil && user.Person.Left.IsZero() {
		s.cfg.Log.Info("person has left the directory", "user", user.Name)
	}
	return tx.MarkLeft(id, asked)
}

// checkOpenID applies a change of the policies that a provider gives everybody. While the provider is down, it postpones each lapse,
// because nobody can sign in to prevent it.
func (s *Service) checkOpenID(ctx context.Context, client *openid.Client, users []*iam.Entity) error {
	_, outage := client.Check(ctx)
	now, grace := time.Now().UTC(), min(outageGrace, s.cfg.Lapse)
	needsTime := func(p *iam.Person) bool { return outage != nil && !p.HasLapsed(now) && p.HasLapsed(now.Add(grace*2/3)) }
	policies := slices.Compact(slices.Sorted(slices.Values(client.Policies)))
	needsPolicies := func(p *iam.Person) bool { return client.PolicyClaim == "" && !slices.Equal(p.Policies, policies) }
	var ids []string
	for _, user := range users {
		if needsTime(user.Person) || needsPolicies(user.Person) {
			ids = append(ids, user.ID)
		}
	}
	err := s.cfg.Directory.UpdatePeople(ctx, ids, func(tx *iam.Tx, id string) error {
		if err := s.addStandardPolicies(tx, policies); err != nil {
			return err
		}
		return tx.ChangePerson(id, func(p *iam.Person) {
			if needsTime(p) {
				p.Lapses = now.Add(grace).Truncate(time.Second)
			}
			if needsPolicies(p) {
				p.Policies = policies
			}
		})
	})
	if outage != nil {
		return outage
	}
	return err
}
