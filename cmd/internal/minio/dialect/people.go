package dialect

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/unicode/norm"
)

var notInGroupName = regexp.MustCompile(`[^\w.-]+`)

// GroupName returns the name, such as sales-1f0c93ab@ldap, of the IAM group that holds the policies of a group in LDAP. The digits tell
// apart DNs that begin alike. They also depend on source, so that the group of a migration never meets one that was made here.
func GroupName(dn, source string) string {
	const maxLetters = 64
	dn = strings.ToLower(dn)
	first, _, _ := strings.Cut(dn, ",")
	_, value, _ := strings.Cut(first, "=")
	letters := notInGroupName.ReplaceAllString(norm.NFKD.String(strings.ReplaceAll(value, " ", "-")), "")
	sum := sha256.Sum256([]byte(source + "\x00" + dn))
	return strings.TrimLeft(fmt.Sprintf("%.*s-%x@ldap", maxLetters, letters, sum[:4]), "-")
}
