package iam

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"
)

// This file has the transactions that store what a provider says about people. They ignore the quotas for a user that exists,
// because a person could otherwise keep their groups by filling their record with keys.

// maxPersonBytes limits a confirmation instead. It has room for about a thousand groups.
const maxPersonBytes = 128 << 10

// Confirm stores what the provider has said about a person at p.Confirmed, and returns the user. It creates one if necessary.
// It ignores a confirmation that is older than the record, so an old token brings back neither groups nor a person who has left.
func (tx *Tx) Confirm(p Person) (*Entity, error) {
	if err := tx.CheckPeople(); err != nil {
		return nil, err
	}
	if record, err := json.Marshal(p); err != nil || len(record) > maxPersonBytes {
		return nil, Errorf(LimitExceeded, "The groups and claims of %.200s exceed %d bytes.", p.Name, maxPersonBytes)
	}
	user := tx.FindPerson(&p)
	if user == nil {
		user = NewEntity(KindUser, tx.accountOfPerson(&p), "/", tx.NewPersonName(&p), tx.dir.cfg.Now())
		user.Person = &p
		err := tx.Put(user)
		return tx.ByID(user.ID), err
	}
	old := user.Person
	p.Subject, p.Epoch, p.Used = cmp.Or(p.Subject, old.Subject), old.Epoch, old.Used
	if p.Provider == LDAP && strings.EqualFold(p.Name, old.Name) { // policies put the name into paths, where case matters
		p.Name = old.Name
	}
	isOutdated := p.Confirmed.Before(old.Confirmed) || p.Confirmed.Before(old.Left)
	if isOutdated || !p.IsNewsTo(old) {
		return user, nil
	}
	user = user.Clone()
	user.Person = &p
	err := tx.putUnchecked(user)
	return tx.ByID(user.ID), err
}

// IsNewsTo reports whether a confirmation is worth a write, which wakes the disks and drops the caches of all gateways. An unchanged
// one is, once the date has changed. So one transaction a day serves all people of a directory.
func (p *Person) IsNewsTo(old *Person) bool {
	age := 24 * time.Hour
	if !p.Lapses.IsZero() {
		age = min(age, p.Lapses.Sub(p.Confirmed)/100)
	}
	isSame := p.Subject == old.Subject && p.DN == old.DN && (p.Name == old.Name || p.Provider == LDAP && strings.EqualFold(p.Name, old.Name)) &&
		slices.Equal(p.Groups, old.Groups) && slices.Equal(p.Policies, old.Policies) && maps.EqualFunc(p.Claims, old.Claims, slices.Equal)
	isRecent := p.Confirmed.Truncate(age).Equal(old.Confirmed.Truncate(age)) && p.Lapses.Sub(old.Lapses).Abs() < age
	return !isSame || !isRecent || !old.Left.IsZero() || old.IsDoubtful
}

// MarkLeft suspends a person whom the provider did not have at the given time, unless it has confirmed them since. It ends their
// sessions permanently. Their keys work again after a new confirmation.
func (tx *Tx) MarkLeft(id string, at time.Time) error {
	user := tx.ByID(id)
	if user == nil || user.Person == nil || !user.Person.Left.IsZero() || user.Person.Confirmed.After(at) {
		return nil
	}
	user = user.Clone()
	user.Person.Left = at.UTC()
	user.endSessions()
	return tx.putUnchecked(user)
}

// ChangePerson stores what change does to a copy of a person's record. It does nothing if the person has been removed.
func (tx *Tx) ChangePerson(id string, change func(*Person)) error {
	user := tx.ByID(id)
	if user == nil || user.Person == nil {
		return nil
	}
	user = user.Clone()
	change(user.Person)
	maps.DeleteFunc(user.Person.Used, func(key string, _ time.Time) bool { return key != "" && user.KeyIndex(key) < 0 })
	return tx.putUnchecked(user)
}

// HasRights reports whether any policy would apply to a person after a confirmation.
func (s *Snapshot) HasRights(p *Person) bool {
	user := cmp.Or(s.FindPerson(p), &Entity{}).Clone()
	user.Person = p
	return len(user.Inline)+len(s.SourcesOf(user)) > 0
}

var notInUserName = regexp.MustCompile(`[^\w+=,.@-]+`)

// NewPersonName returns a free name for the user of a person, such as ann@ldap. Policies can name users, so the suffix keeps somebody
// who may choose their name at the provider from taking that of a local user.
func (s *Snapshot) NewPersonName(p *Person) string {
	const maxLength = 64
	letters := notInUserName.ReplaceAllString(norm.NFKD.String(strings.ReplaceAll(p.Name, " ", ".")), "")
	letters = cmp.Or(letters, "person")
	suffix := "@" + p.Provider
	for n := 2; ; n++ {
		name := letters[:min(len(letters), maxLength-len(suffix))] + suffix
		if s.ByName(KindUser, s.accountOfPerson(p), name) == nil {
			return name
		}
		suffix = fmt.Sprintf("-%d@%s", n, p.Provider)
	}
}
