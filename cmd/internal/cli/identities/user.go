package identities

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

const presetHelp = "A policy is a managed policy (see `catena policy list`), or a preset for the buckets given with --bucket:\n" +
	"  readonly   list and read objects and their versions\n" +
	"  writeonly  upload objects, which may replace existing ones\n" +
	"  readwrite  both; also tag and delete objects, and create the bucket\n" +
	"With --bucket BUCKET/FOLDER/, it applies only to that folder. 'home/${aws:username}/' gives each user their own,\n" +
	"and so do ${ldap:username} and ${jwt:preferred_username} for people. A preset applies only to buckets of the same account.\n" +
	"No preset allows sharing, deleting a bucket or a version, or changing policies, lifecycle rules, versioning or locks."

const bucketFlagHelp = "a `bucket` for the preset, BUCKET/FOLDER/, or '*' for all; several allowed"

func UserCommand(env cli.Env) *cobra.Command {
	return parentCommand("user", "Manage users, who have their own keys, passwords and rights",
		addIdentityCommand(env, iamclient.User, &cobra.Command{
			Short: "Add a user, and print a pair of keys", Example: "  catena user add backup --policy readwrite --bucket backups >backup-keys",
		}),
		listIdentitiesCommand(env, iamclient.User),
		showIdentityCommand(env, iamclient.User, "Show the keys, groups and policies of a user"),
		passwordCommand(env),
		statusCommand(env, iamclient.User, "disable", "End all access of a user or person in one step: keys, links, sessions and sign-ins"),
		statusCommand(env, iamclient.User, "enable", "Let the active keys of a disabled user work again"),
		removeIdentityCommand(env, iamclient.User, "Remove a user with all keys and inline policies; buckets and objects stay"),
	)
}

func GroupCommand(env cli.Env) *cobra.Command {
	return parentCommand("group", "Manage groups, whose policies apply to all members",
		addIdentityCommand(env, iamclient.Group, &cobra.Command{
			Short: "Add a group", Example: "  catena group add analysts --policy readonly --bucket reports\n" +
				"  catena group add sales --provider-group openid:sales --policy readwrite --bucket docs/sales/",
		}),
		listIdentitiesCommand(env, iamclient.Group),
		showIdentityCommand(env, iamclient.Group, "Show the members and policies of a group"),
		statusCommand(env, iamclient.Group, "disable", "Deny the members of a group everything"),
		statusCommand(env, iamclient.Group, "enable", "Restore the rights of the members of a disabled group"),
		removeIdentityCommand(env, iamclient.Group, "Remove a group with its inline policies; its users stay"),
		iamCommand(env, &cobra.Command{Use: "add-user GROUP USER", Short: "Add a user to a group", Args: cli.WantArgs(2, 2)},
			func(ctx context.Context, x *iamCall, args []string) error {
				return x.confirm(x.users.AddMember(ctx, args[0], args[1]), "added user %s to group %s", args[1], args[0])
			}),
		iamCommand(env, &cobra.Command{Use: "remove-user GROUP USER", Short: "Remove a user from a group", Args: cli.WantArgs(2, 2)},
			func(ctx context.Context, x *iamCall, args []string) error {
				return x.confirm(x.users.RemoveMember(ctx, args[0], args[1]), "removed user %s from group %s", args[1], args[0])
			}),
		peopleCommand(env, &cobra.Command{Use: "add-people GROUP PROVIDER-GROUP", Short: "Make the people in a provider's group members of a group"},
			iamclient.Client.AddProviderGroup, "added the people of %s to group %s"),
		peopleCommand(env, &cobra.Command{Use: "remove-people GROUP PROVIDER-GROUP", Short: "Remove the people in a provider's group from a group"},
			iamclient.Client.RemoveProviderGroup, "removed the people of %s from group %s"),
	)
}

func addIdentityCommand(env cli.Env, kind iamclient.Kind, c *cobra.Command) *cobra.Command {
	var rights iamclient.Rights
	var groups, providerGroups []string
	c.Use, c.Long, c.Args = "add NAME", presetHelp, cli.WantArgs(1, 1)
	c.Flags().StringArrayVar(&rights.Policies, "policy", nil, "a `policy` to attach; several allowed")
	c.Flags().StringArrayVar(&rights.Buckets, "bucket", nil, bucketFlagHelp)
	if kind == iamclient.User {
		c.Flags().StringArrayVar(&groups, "group", nil, "a `group` to join; several allowed")
	} else {
		c.Flags().StringArrayVar(&providerGroups, "provider-group", nil, "a provider's `group` whose people are members; several allowed")
		c.Long += "\n" + providerGroupHelp
	}
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		if err := rights.Validate(); err != nil {
			return cli.Usage(err)
		}
		for _, text := range providerGroups {
			providerGroup, err := iam.ParseProviderGroup(text)
			if err != nil {
				return cli.Usage(err)
			}
			groups = append(groups, providerGroup)
		}
		// The first signal makes Add undo its work, and the second ends the process.
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE)
		defer stop()
		context.AfterFunc(ctx, stop)
		return x.users.Add(ctx, iamclient.Identity{Kind: kind, Name: args[0]}, rights, groups, func(added iamclient.AddResult) error {
			note := fmt.Sprintf("added %s %s (%s)", kind, added.Name, added.ARN)
			if len(rights.Policies) == 0 && (len(groups) == 0 || kind == iamclient.Group) {
				note += " without rights; see `catena policy attach`"
			}
			if kind == iamclient.Group {
				return x.Print(added, note+"\n")
			}
			return x.printPair(added, note, added.AccessKey, added.SecretKey)
		})
	})
}

func listIdentitiesCommand(env cli.Env, kind iamclient.Kind) *cobra.Command {
	noun := kind.String() + "s"
	c := &cobra.Command{Use: "list", Short: "List the " + noun + " of an account", Args: cli.NoArgs}
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, _ []string) error {
		all, err := x.users.List(ctx, kind)
		if err != nil {
			return err
		}
		return x.printList(noun, all, identityRows(all))
	})
}

func showIdentityCommand(env cli.Env, kind iamclient.Kind, short string) *cobra.Command {
	c := &cobra.Command{Use: "show NAME", Short: short, Long: "With --json, the result includes the documents of inline policies.", Args: cli.WantArgs(1, 1)}
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		d, err := x.users.Show(ctx, iamclient.Identity{Kind: kind, Name: args[0]})
		if err != nil {
			return err
		}
		return x.Print(d, formatDetails(kind, d))
	})
}

func formatDetails(kind iamclient.Kind, d iamclient.Details) string {
	rows := [][]string{{kind.String(), d.Name}, {"arn", d.ARN}, {"created", d.Created.Format(time.RFC3339)}}
	add := func(label string, values ...string) {
		for _, v := range values {
			rows = append(rows, []string{label, v})
		}
	}
	if d.Disabled || d.Person != nil {
		add("status", d.State(time.Now()))
	}
	if d.Person != nil {
		describePerson(d.Person, add)
	}
	password, _ := d.Password()
	for _, k := range d.Keys {
		state := strings.Join(append([]string{k.Status}, keyNotes(k)...), ", ")
		if k.ID == password.ID {
			add("password", "set ("+state+")")
		} else {
			add("key", k.ID+" ("+state+")")
		}
	}
	add("group", d.Groups...)
	add("member", d.Members...)
	add("people of", d.ProviderGroups...)
	for _, p := range d.Inline {
		if p.Buckets == nil {
			add("policy", p.Name+" (inline)")
		} else {
			add("policy", policyText(p.Name, p.Buckets))
		}
	}
	add("policy", d.Attached...)
	return phrase.FormatTable("", rows)
}

// policyText names a policy, and the buckets if it is a preset.
func policyText(name string, buckets []string) string {
	if len(buckets) == 0 {
		return name
	}
	return name + " for " + strings.Join(buckets, ", ")
}

func statusCommand(env cli.Env, kind iamclient.Kind, verb, short string) *cobra.Command {
	c := &cobra.Command{Use: verb + " NAME", Short: short, Args: cli.WantArgs(1, 1)}
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		id := iamclient.Identity{Kind: kind, Name: args[0]}
		err := x.users.SetDisabled(ctx, id, verb == "disable")
		if err != nil || verb == "disable" {
			return x.confirm(err, "%sd %s", verb, id)
		}
		e, err := x.users.Find(ctx, id)
		if reason := lockOutReason(e); reason != "" {
			return x.confirm(err, "enabled %s, but %s", id, reason)
		}
		return x.confirm(err, "enabled %s", id)
	})
}

func removeIdentityCommand(env cli.Env, kind iamclient.Kind, short string) *cobra.Command {
	c := &cobra.Command{Use: "remove NAME", Short: short, Long: "If the command is interrupted, run it again.", Args: cli.WantArgs(1, 1)}
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		id := iamclient.Identity{Kind: kind, Name: args[0]}
		e, err := x.users.Find(ctx, id)
		if err != nil {
			return err
		}
		note := ""
		if e.Person != nil {
			note = fmt.Sprintf("\n%s can sign in again while %s accepts them, and then gets a new user. To keep a person out, use `catena user disable` instead.",
				e.Person.Name, e.Person.Provider)
		}
		return x.confirm(x.users.Remove(ctx, id), "removed %s%s", id, note)
	})
}
