package ldapdir

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"catena/s3api/iam"
)

// The answers about a person.
var (
	ErrNoSuchPerson  = errors.New("the directory has no such person")
	ErrWrongPassword = errors.New("the directory has refused the password")
)

// ErrAmbiguous means that the filter finds several entries for one name. None of them may sign in with it.
var ErrAmbiguous = errors.New("several entries have this name")

// noAttributes asks a directory for the DN alone.
const noAttributes = "1.1"

// fill puts a name and a DN into a filter as text. It makes one pass, so a placeholder within them stays text too.
func fill(filter, name, dn string) string {
	return strings.NewReplacer("%s", ldap.EscapeFilter(name), "%d", ldap.EscapeFilter(dn)).Replace(filter)
}

var nameWithStars = regexp.MustCompile(`\**%s\**`)

// anybody returns the filter that matches all who may sign in.
func (c *Conn) anybody() string {
	_, filter := c.settings.Users()
	return nameWithStars.ReplaceAllString(filter, "*")
}

// FindByName returns the person with a login name.
func (c *Conn) FindByName(name string) (Entry, error) {
	_, filter := c.settings.Users()
	return c.findOne(fill(filter, name, ""), name)
}

func (c *Conn) findOne(filter, name string) (Entry, error) {
	bases, _ := c.settings.Users()
	found, err := c.search(bases, ldap.ScopeWholeSubtree, filter, 2, c.attributes()...)
	if err != nil {
		return Entry{}, err
	}
	found = slices.CompactFunc(found, func(a, b *ldap.Entry) bool { return a.DN == b.DN }) // one base may contain another
	if len(found) > 1 {
		return Entry{}, fmt.Errorf("%w: %s and %s", ErrAmbiguous, found[0].DN, found[1].DN)
	}
	if len(found) == 0 {
		return Entry{}, ErrNoSuchPerson
	}
	return c.enabledEntry(found[0], name)
}

func (c *Conn) enabledEntry(found *ldap.Entry, name string) (Entry, error) {
	e, err := c.newEntry(found, name)
	if err == nil && e.isDisabled {
		return Entry{}, fmt.Errorf("%w: the account %s is disabled or has expired", ErrNoSuchPerson, e.DN)
	}
	return e, err
}

// FindByDN returns the person with a DN, if they may sign in. name is the default of Entry.Name.
func (c *Conn) FindByDN(dn, name string) (Entry, error) {
	found, err := c.read(dn, c.anybody(), c.attributes()...)
	if err != nil {
		return Entry{}, err
	}
	if bases, _ := c.settings.Users(); found == nil || !isBelow(dn, bases) {
		return Entry{}, ErrNoSuchPerson
	}
	return c.enabledEntry(found, name)
}

func isBelow(text string, bases []string) bool {
	dn, err := ldap.ParseDN(text)
	return err == nil && slices.ContainsFunc(bases, func(text string) bool {
		base, err := ldap.ParseDN(text)
		return err == nil && (base.AncestorOfFold(dn) || base.EqualFold(dn))
	})
}

// FindAgain returns the present entry of a known person, also after a rename or a move.
func (c *Conn) FindAgain(p *iam.Person) (Entry, error) {
	e, err := c.FindByDN(p.DN, p.Name)
	if err == nil && e.is(p) || err != nil && !errors.Is(err, ErrNoSuchPerson) {
		return e, err
	}
	if !p.Left.IsZero() { // the search by id may have no index, so it is not repeated for years
		return Entry{}, ErrNoSuchPerson
	}
	if err := c.checkBases(p); err != nil {
		return Entry{}, err
	}
	if p.Subject == "" {
		return Entry{}, ErrNoSuchPerson
	}
	byID, err := subjectFilter(p.Subject)
	if err != nil {
		return Entry{}, err
	}
	return c.findOne("(&"+byID+c.anybody()+")", p.Name)
}

// checkBases returns an error if the person is where they were, and the settings have moved instead.
func (c *Conn) checkBases(p *iam.Person) error {
	if bases, _ := c.settings.Users(); isBelow(p.DN, bases) {
		return nil
	}
	e, err := c.FindAnyAt(p.DN)
	if err == nil && e.is(p) {
		return fmt.Errorf("%s still exists, but is not below the base for people", p.DN)
	}
	if errors.Is(err, ErrNoSuchPerson) {
		return nil
	}
	return err
}

// FindAnyAt returns the enabled entry with a DN, whether or not the settings let it sign in.
func (c *Conn) FindAnyAt(dn string) (Entry, error) {
	found, err := c.read(dn, "(objectClass=*)", c.attributes()...)
	if err != nil {
		return Entry{}, err
	}
	if found == nil {
		return Entry{}, ErrNoSuchPerson
	}
	return c.enabledEntry(found, "")
}

// CheckHasPeople returns an error if nobody could sign in. The account that searches does not count, because it can always see itself.
func (c *Conn) CheckHasPeople() error {
	bases, _ := c.settings.Users()
	found, err := c.search(bases, ldap.ScopeWholeSubtree, c.anybody(), 2, noAttributes)
	if err != nil {
		return err
	}
	isOther := func(e *ldap.Entry) bool {
		return !isBelow(e.DN, []string{c.settings.BindDN}) || c.settings.BindDN == ""
	}
	if !slices.ContainsFunc(found, isOther) {
		return fmt.Errorf("the filter %s finds nobody below %s", c.anybody(), strings.Join(bases, " or "))
	}
	return nil
}

// Groups returns the sorted DNs of a person's groups. earlier has those of the last confirmation. A wrong filter or a missing right
// also finds no groups, so the loss of all of them needs further evidence.
func (c *Conn) Groups(e Entry, earlier []string) (groups []string, err error) {
	bases, filter := c.settings.Groups()
	found, err := c.search(bases, ldap.ScopeWholeSubtree, fill(filter, e.Name, e.spelling), 0, noAttributes)
	if err != nil {
		return nil, err
	}
	for _, group := range found {
		dn, err := iam.NormalizeDN(group.DN)
		if err != nil {
			return nil, fmt.Errorf("parse the DN %q: %w", group.DN, err)
		}
		groups = append(groups, dn)
	}
	if len(groups) == 0 && len(earlier) > 0 {
		return nil, c.checkLossOfGroups(e, earlier)
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

func (c *Conn) checkLossOfGroups(e Entry, earlier []string) error {
	const membership = "(|(member=%d)(uniqueMember=%d)(memberUid=%s))"
	for _, dn := range earlier {
		group, err := c.read(dn, fill(membership, e.Name, e.spelling), noAttributes)
		if err != nil {
			return err
		}
		if group != nil {
			return fmt.Errorf("%s is still a member of %s, but the search for groups finds none", e.Name, dn)
		}
	}
	bases, _ := c.settings.Groups()
	others, err := c.search(bases, ldap.ScopeWholeSubtree, "(|(member=*)(uniqueMember=*)(memberUid=*))", 1, noAttributes)
	if err == nil && len(others) == 0 {
		return fmt.Errorf("%s is in no group any more, but no group shows any members; if the last one was deleted, run `catena group remove-people`", e.Name)
	}
	return err
}

// HasGroup reports whether a DN exists below a base for groups.
func (c *Conn) HasGroup(dn string) (bool, error) {
	if bases, _ := c.settings.Groups(); !isBelow(dn, bases) {
		return false, nil
	}
	found, err := c.read(dn, "(objectClass=*)", noAttributes)
	return found != nil, err
}
