package copies

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// inquiry is a reading action of IAM. For each of its elements with a certain name, more inquiries follow with one more parameter.
type inquiry struct {
	action         string
	element, param string
	next           []inquiry
}

// inquiryOf returns the inquiry about all users, groups or roles.
func inquiryOf(kind string, actions ...string) inquiry {
	next := []inquiry{{action: "List" + kind + "Policies", element: "member", param: "PolicyName", next: []inquiry{{action: "Get" + kind + "Policy"}}}}
	for _, action := range append(actions, "Get"+kind, "ListAttached"+kind+"Policies") {
		next = append(next, inquiry{action: action})
	}
	return inquiry{action: "List" + kind + "s", element: kind + "Name", param: kind + "Name", next: next}
}

// inquiries covers the identities of an account, apart from the root's keys: at a standby they include the source's admin credentials.
// It is read-only.
var inquiries = []inquiry{
	inquiryOf("User", "ListAccessKeys", "ListGroupsForUser", "ListUserTags"),
	inquiryOf("Group"),
	inquiryOf("Role", "ListRoleTags"),
	{action: "ListPolicies", element: "Arn", param: "PolicyArn", next: []inquiry{
		{action: "ListEntitiesForPolicy"},
		{action: "ListPolicyVersions", element: "VersionId", param: "VersionId", next: []inquiry{{action: "GetPolicyVersion"}}},
	}},
	{action: "ListOpenIDConnectProviders", element: "Arn", param: "OpenIDConnectProviderArn", next: []inquiry{{action: "GetOpenIDConnectProvider"}}},
}

// pairingUser matches a listed user whose key another site has. A site that was a standby keeps that user, and never copies it.
var pairingUser = regexp.MustCompile(`<member><UserName>[^<]*</UserName><UserId>[^<]*</UserId><Path>/catena/standby/</Path>.*?</member>`)

// elements returns the texts of all elements with a name.
func elements(document, name string) (texts []string) {
	for _, match := range regexp.MustCompile("<"+name+">([^<]*)</").FindAllStringSubmatch(document, -1) {
		texts = append(texts, match[1])
	}
	return texts
}

func (r Reader) addIdentities(ctx context.Context, f Facts) error {
	return r.inquire(ctx, f, inquiries, nil)
}

func factOf(action string, params ...string) string { return fmt.Sprint("iam ", action, params) }

func (r Reader) inquire(ctx context.Context, f Facts, all []inquiry, params []string) error {
	for _, q := range all {
		name := factOf(q.action, params...)
		body, err := r.CallIAM(ctx, q.action, params...)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		f[name], _, _ = strings.Cut(string(body), "<ResponseMetadata>")
		f[name] = pairingUser.ReplaceAllString(f[name], "")
		if strings.Contains(f[name], "<IsTruncated>true") {
			return fmt.Errorf("copies: %s has more than one page", name)
		}
		if q.next == nil {
			continue
		}
		for _, value := range elements(f[name], q.element) {
			if err := r.inquire(ctx, f, q.next, slices.Concat(params, []string{q.param, value})); err != nil {
				return err
			}
		}
	}
	return nil
}
