package identities

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

// This file has what the user, group and key commands do for people from LDAP and OpenID.

const providerGroupHelp = "A provider's group is ldap:DN or openid:NAME. `catena sign-in test` prints those of a person."

// peopleCommand completes a command that changes whom a group admits. format gets the provider's group and the group.
func peopleCommand(env cli.Env, c *cobra.Command, change func(c iamclient.Client, ctx context.Context, group, providerGroup string) error, format string) *cobra.Command {
	c.Long, c.Args = providerGroupHelp, cli.WantArgs(2, 2)
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		providerGroup, err := iam.ParseProviderGroup(args[1])
		if err != nil {
			return cli.Usage(err)
		}
		return x.confirm(change(x.users, ctx, args[0], providerGroup), format, providerGroup, args[0])
	})
}

// identityRows is like entryRows, but has more columns if there are people, or groups that admit them.
func identityRows(all []iamclient.Entry) [][]string {
	rows := entryRows(all)
	switch {
	case slices.ContainsFunc(all, func(e iamclient.Entry) bool { return e.Person != nil }):
		rows[0] = append(rows[0], "PROVIDER", "STATE", "GROUPS", "KEYS", "LAST USED")
		for i, e := range all {
			rows[i+1] = append(rows[i+1], personCells(e)...)
		}
	case slices.ContainsFunc(all, func(e iamclient.Entry) bool { return len(e.ProviderGroups) > 0 }):
		rows[0] = append(rows[0], "PEOPLE OF")
		for i, e := range all {
			rows[i+1] = append(rows[i+1], cmp.Or(strings.Join(e.ProviderGroups, "; "), "-"))
		}
	}
	return rows
}

func personCells(e iamclient.Entry) []string {
	p, state := e.Person, e.State(time.Now())
	if p == nil {
		return []string{"-", state, "-", "-", "-"}
	}
	return []string{p.Provider, state, cmp.Or(strings.Join(p.Groups, ","), "none"), strconv.Itoa(p.Keys), recordedTime(p.LastUsed)}
}

// recordedTime does not say "never", because gateways store a use only after a while.
func recordedTime(t time.Time) string {
	if t.IsZero() {
		return "not recorded"
	}
	return t.Format(time.RFC3339)
}

// describePerson passes the rows of `user show` that come from the provider to add.
func describePerson(p *iamclient.Person, add func(label string, values ...string)) {
	add("provider", strings.TrimSpace(p.Provider+" "+p.Issuer))
	add("name", p.Name)
	if p.DN != "" {
		add("dn", p.DN)
	}
	add("confirmed", recordedTime(p.Confirmed))
	if !p.Lapses.IsZero() {
		add("lapses", p.Lapses.Format(time.RFC3339))
	}
	if !p.Left.IsZero() {
		add("left", p.Left.Format(time.RFC3339))
	}
	add("last used", recordedTime(p.LastUsed))
	add("provider group", p.ProviderGroups...)
	for _, name := range p.Groups {
		add("group", name+" (through the provider)")
	}
	for _, name := range p.Policies {
		add("policy", name+" (through the provider)")
	}
}

// lockOutReason returns why no key of a person works although the policies still apply, or "".
func lockOutReason(e iamclient.Entry) string {
	switch e.State(time.Now()) {
	case "left":
		return "the directory no longer has " + e.Name
	case "lapsed":
		return fmt.Sprintf("the keys of %s lapsed at %s, and work again after a sign-in", e.Name, e.Person.Lapses.Format(time.RFC3339))
	}
	return ""
}

// newKeyNote returns a line for a key whose owner's provider limits it, or "".
func newKeyNote(owner iamclient.Entry, k iamclient.Key) string {
	if reason := lockOutReason(owner); reason != "" {
		return "\nThe key does not work now: " + reason + "."
	}
	if k.Lapses.IsZero() {
		return ""
	}
	return fmt.Sprintf("\nThe key lapses at %s, unless %s signs in before. Each sign-in extends it.", k.Lapses.Format(time.RFC3339), owner.Name)
}
