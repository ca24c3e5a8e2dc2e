package ldapdir

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"catena/s3api/iam"
)

// Entry is a person in the directory.
type Entry struct {
	// Subject is an attribute and its value that no other entry will ever have. It is empty if the directory shows none.
	Subject string
	// Name is the login name as the directory spells it, and DN the result of iam.NormalizeDN.
	Name, DN string

	// spelling is the DN as the directory has sent it. Some servers accept no other.
	spelling   string
	isDisabled bool
}

// binaryID is the stable id of Active Directory. The other idAttributes are text.
const binaryID = "objectGUID"

var (
	idAttributes    = []string{"entryUUID", binaryID, "nsUniqueId"}
	stateAttributes = []string{"userAccountControl", "accountExpires", "nsAccountLock", "pwdAccountLockedTime", "shadowExpire"}
	// nameTest matches a part of a filter that compares an attribute with the whole name.
	nameTest = regexp.MustCompile(`\(([A-Za-z][\w-]*)=%s\)`)
)

// nameAttributes returns the attributes that a filter compares with the name, in its order.
func nameAttributes(filter string) (names []string) {
	for _, match := range nameTest.FindAllStringSubmatch(filter, -1) {
		names = append(names, match[1])
	}
	return names
}

func (c *Conn) attributes() []string {
	_, filter := c.settings.Users()
	return slices.Concat(idAttributes, stateAttributes, nameAttributes(filter))
}

// newEntry converts a result for a typed name. If the filter accepts several names for one person, such as uid and mail, Name is
// always the first of them. So a folder that a policy names after it does not depend on what was typed.
func (c *Conn) newEntry(found *ldap.Entry, typed string) (Entry, error) {
	dn, err := iam.NormalizeDN(found.DN)
	if err != nil {
		return Entry{}, fmt.Errorf("parse the DN %q: %w", found.DN, err)
	}
	e := Entry{Subject: subjectOf(found), Name: typed, DN: dn, spelling: found.DN, isDisabled: isDisabled(found, time.Now())}
	_, filter := c.settings.Users()
	for _, attribute := range nameAttributes(filter) {
		if names := found.GetEqualFoldAttributeValues(attribute); len(names) > 0 {
			e.Name = names[0]
			break
		}
	}
	return e, nil
}

func subjectOf(found *ldap.Entry) string {
	for _, attribute := range idAttributes {
		switch id := found.GetEqualFoldRawAttributeValue(attribute); {
		case len(id) == 0:
		case attribute == binaryID:
			return attribute + "=" + hex.EncodeToString(id)
		default:
			return attribute + "=" + strings.ToLower(string(id))
		}
	}
	return ""
}

// subjectFilter returns a filter for the entry with a result of subjectOf.
func subjectFilter(subject string) (string, error) {
	attribute, id, _ := strings.Cut(subject, "=")
	if !slices.Contains(idAttributes, attribute) {
		return "", fmt.Errorf("the stored id %.100q is not from a directory", subject)
	}
	if attribute == binaryID {
		raw, err := hex.DecodeString(id)
		if err != nil {
			return "", fmt.Errorf("decode the stored id: %w", err)
		}
		id = string(raw)
	}
	return "(" + attribute + "=" + ldap.EscapeFilter(id) + ")", nil
}

// isDisabled reports whether an administrator has turned the account off. A lock after wrong passwords does not count, because
// anybody can cause it.
func isDisabled(found *ldap.Entry, now time.Time) bool {
	const (
		accountDisable = 2               // a flag of userAccountControl
		lockedForGood  = "000001010000Z" // a value of pwdAccountLockedTime
		// accountExpires counts steps of 100 ns since the year 1601, and is 0 for never.
		stepsPerSecond, secondsBefore1970 = 10_000_000, 11_644_473_600
		// shadowExpire counts days since 1970.
		secondsPerDay = 24 * 60 * 60
	)
	number := func(attribute string) int64 {
		n, _ := strconv.ParseInt(found.GetEqualFoldAttributeValue(attribute), 10, 64) // 0 if it is absent
		return n
	}
	steps, days := number("accountExpires"), number("shadowExpire")
	hasExpired := steps > 0 && steps/stepsPerSecond-secondsBefore1970 < now.Unix() || days > 0 && days <= now.Unix()/secondsPerDay
	return hasExpired || number("userAccountControl")&accountDisable != 0 ||
		strings.EqualFold(found.GetEqualFoldAttributeValue("nsAccountLock"), "true") || found.GetEqualFoldAttributeValue("pwdAccountLockedTime") == lockedForGood
}

// is reports whether the entry is the person of a record. The DN counts only if one of them has no stable id.
func (e Entry) is(p *iam.Person) bool {
	if e.Subject != "" && p.Subject != "" {
		return e.Subject == p.Subject
	}
	return strings.EqualFold(e.DN, p.DN)
}

// FirstValue returns the value with which a DN begins, such as ann for uid=ann,dc=example, or "" if the text is no DN.
func FirstValue(text string) string {
	dn, err := ldap.ParseDN(text)
	if err != nil || len(dn.RDNs) == 0 {
		return ""
	}
	return dn.RDNs[0].Attributes[0].Value
}
