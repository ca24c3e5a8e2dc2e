package iam

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
)

// LDAP is the name of the provider that is a directory. OpenID is that of the first OpenID provider, and the beginning of all others.
const (
	LDAP   = "ldap"
	OpenID = "openid"
)

var providerName = regexp.MustCompile(`^(` + LDAP + `|` + OpenID + `(-[a-z0-9_.-]{1,32})?)$`)

// IsProviderName reports whether a provider of people can have this name.
func IsProviderName(name string) bool { return providerName.MatchString(name) }

// ParseProviderGroup returns the stored form of a text such as ldap:cn=sales,dc=example,dc=com or openid:sales.
func ParseProviderGroup(text string) (string, error) {
	provider, group, _ := strings.Cut(text, ":")
	if !IsProviderName(provider) || group == "" {
		return "", fmt.Errorf("the provider's group %.200q must have the form ldap:DN or openid:NAME", text)
	}
	if provider != LDAP {
		return text, nil
	}
	dn, err := NormalizeDN(group)
	if err != nil {
		return "", fmt.Errorf("the group %.200q needs its whole DN, such as cn=sales,ou=groups,dc=example,dc=com: %w", group, err)
	}
	return LDAP + ":" + dn, nil
}

// foldProviderGroup returns the same text for all stored spellings of a group. LDAP ignores case in DNs, and OpenID does not.
func foldProviderGroup(group string) string {
	if strings.HasPrefix(group, LDAP+":") {
		return strings.ToLower(group)
	}
	return group
}

// IsSameProviderGroup reports whether two results of ParseProviderGroup name the same group.
func IsSameProviderGroup(a, b string) bool { return foldProviderGroup(a) == foldProviderGroup(b) }

// escapedRunes matches the bytes beyond ASCII, as go-ldap escapes them. The first alternative skips an escaped backslash.
var escapedRunes = regexp.MustCompile(`\\\\|(\\[89a-f][0-9a-f])+`)

// NormalizeDN returns a DN with its types in lower case, without optional spaces, and with letters beyond ASCII as text. Two DNs
// name the same entry if the results differ at most in case.
func NormalizeDN(text string) (string, error) {
	dn, err := ldap.ParseDN(text)
	if err != nil {
		return "", err
	}
	if len(dn.RDNs) == 0 {
		return "", errors.New("the DN is empty")
	}
	for _, rdn := range dn.RDNs {
		for _, attribute := range rdn.Attributes {
			if !attributeType.MatchString(attribute.Type) {
				return "", fmt.Errorf("%.40q is not the name of an attribute", attribute.Type)
			}
		}
	}
	return escapedRunes.ReplaceAllStringFunc(dn.String(), unescapeRunes), nil
}

var attributeType = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9.-]*$`)

func unescapeRunes(escaped string) string {
	var raw []byte
	_, err := fmt.Sscanf(strings.ReplaceAll(escaped, `\`, ""), "%x", &raw)
	isHidden := func(c rune) bool { return !unicode.IsPrint(c) }
	if err != nil || !utf8.Valid(raw) || strings.ContainsFunc(string(raw), isHidden) {
		return escaped
	}
	return string(raw)
}
