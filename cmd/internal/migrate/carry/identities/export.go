package identities

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/minio/dialect"
)

// maxFile limits the size of a file in an export after decompression.
const maxFile = 256 << 20

// Export has the identities of a MinIO server with their secrets. Two exports of the same state are deeply equal.
type Export struct {
	policies map[string]document
	users    map[string]struct{ SecretKey, Status string }
	groups   map[string]struct {
		Status  string
		Members []string
	}
	accounts                                 map[string]serviceAccount
	userPolicies, groupPolicies, stsPolicies map[string]mapping
	unknownFiles                             []string
}

type serviceAccount struct {
	Parent, SecretKey, Status, Name, Description string
	Groups                                       []string
	Claims                                       map[string]any
	SessionPolicy                                document
	Expiration                                   time.Time
}

// document is a policy, or "" for null.
type document string

// UnmarshalJSON implements json.Unmarshaler.
func (d *document) UnmarshalJSON(text []byte) error {
	if string(text) != "null" {
		*d = document(dialect.Sorted(string(text)))
	}
	return nil
}

type mapping struct{ Policy string }

func (m mapping) names() (names []string) {
	for name := range strings.SplitSeq(m.Policy, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// ParseExport parses the archive of `mc admin cluster iam export`. Its errors quote none of the content.
func ParseExport(archive []byte) (*Export, error) {
	z, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return nil, err
	}
	e := &Export{}
	const folder = "iam-assets/"
	files := map[string]any{
		"policies.json": &e.policies, "users.json": &e.users, "groups.json": &e.groups, "svcaccts.json": &e.accounts,
		"user_mappings.json": &e.userPolicies, "group_mappings.json": &e.groupPolicies, "stsuser_mappings.json": &e.stsPolicies,
	}
	// If MinIO fails during an export, it may still send a valid archive of the files so far.
	for _, name := range sortedKeys(files) {
		if err := readJSON(z, folder+name, files[name]); err != nil {
			return nil, fmt.Errorf("incomplete export: %s: %w", name, err)
		}
	}
	for _, f := range z.File {
		if files[strings.TrimPrefix(f.Name, folder)] == nil && f.UncompressedSize64 > uint64(len("null")) {
			e.unknownFiles = append(e.unknownFiles, f.Name)
		}
	}
	for _, g := range e.groups {
		slices.Sort(g.Members)
	}
	for _, a := range e.accounts {
		slices.Sort(a.Groups)
	}
	return e, nil
}

func readJSON(files fs.FS, name string, v any) error {
	text, err := input.Inflate(func() (io.ReadCloser, error) { return files.Open(name) }, maxFile)
	if err == nil && json.Unmarshal(text, v) != nil {
		return errors.New("unexpected content")
	}
	return err
}

// HasKey reports whether an access key is that of a user or a service account.
func (e *Export) HasKey(id string) bool { return has(e.users, id) || has(e.accounts, id) }

// IsEmpty reports whether the server has no keys but its root's.
func (e *Export) IsEmpty() bool { return len(e.users)+len(e.accounts) == 0 }

// PolicyText returns all policies, including those of keys, as one text.
func (e *Export) PolicyText() string {
	var b strings.Builder
	for _, d := range e.policies {
		b.WriteString(string(d))
	}
	for _, a := range e.accounts {
		b.WriteString(string(a.SessionPolicy))
	}
	return b.String()
}

// isAttached reports whether a user, a group or a person has a policy.
func (e *Export) isAttached(policy string) bool {
	for _, all := range []map[string]mapping{e.userPolicies, e.groupPolicies, e.stsPolicies} {
		for _, m := range all {
			if slices.Contains(m.names(), policy) {
				return true
			}
		}
	}
	return false
}

// isEnabled takes an unknown status for disabled.
func isEnabled(status string) bool { return status == "enabled" || status == "on" }

// expires returns zero for a key without an expiry.
func (a serviceAccount) expires() time.Time {
	if a.Expiration.Unix() <= 0 {
		return time.Time{}
	}
	return a.Expiration
}

func (a serviceAccount) hasExpired() bool {
	return !a.expires().IsZero() && !a.expires().After(time.Now())
}

// isExternal reports whether the key's rights come from an identity provider, and not from a user with its parent's name.
func (a serviceAccount) isExternal() bool {
	return slices.ContainsFunc([]string{"ldapUser", "roleArn", "sub", "iss"}, func(claim string) bool { return has(a.Claims, claim) })
}
