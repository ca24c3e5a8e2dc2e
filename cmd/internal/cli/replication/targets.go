package replication

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func targetsCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "targets", Short: "List and enable the targets that wait after a change of sites", Args: cli.NoSubcommand,
		Long: "A standby gets its source's replications of single buckets, and its targets of events with their rules. They only wait there,\n" +
			"also after a promotion, until you enable them. So do the targets that a site had before it became a standby.",
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	list := &cobra.Command{
		Use: "list", Short: "List the targets that wait", Args: cli.NoArgs,
		Long: "List the targets that wait, with their addresses.\n\n--json prints the field `waiting` of the response to POST /v1/site." + cli.AdminHelp,
	}
	flags, out := cli.AddAdminFlags(list, env), cli.AddOutput(list, env)
	list.RunE = func(c *cobra.Command, _ []string) error {
		site, err := call(c.Context(), flags, adminapi.OpSite, adminapi.SiteRequest{})
		if err != nil {
			return err
		}
		return out.Print(append([]adminapi.WaitingTarget{}, site.Waiting...), formatWaiting(site.Waiting))
	}
	enable := resolveCommand(env, adminapi.WaitingTargetRequest{}, "Enabled")
	enable.Use, enable.Short = "enable [NAME...]", "Start to send to the targets that wait"
	enable.Long = "Add the targets that wait, with the checks of `catena replicate add` and `catena events add`. Read their addresses first: an intruder\n" +
		"at the other site can have added some. Without a name it enables all, except those that the list marks. Writes before this\n" +
		"command are copied, but have no events. A name can end before its @ or colon, if that is unambiguous.\n\n" + enable.Long
	discard := resolveCommand(env, adminapi.WaitingTargetRequest{Discard: true}, "Discarded")
	discard.Use, discard.Short, discard.Args = "discard NAME...", "Forget targets that wait", cli.WantArgs(1, math.MaxInt)
	discard.Long = "Forget targets that wait, with their keys and rules.\n\n" + discard.Long
	c.AddCommand(list, enable, discard)
	return c
}

// formatWaiting lists the targets that wait, and the next step.
func formatWaiting(all []adminapi.WaitingTarget) string {
	if len(all) == 0 {
		return "No target of replication or events waits here. None is passed on if a site runs release 0.4, or lacks `catena upgrade`.\n"
	}
	var lines []string
	for _, t := range all {
		lines = append(lines, status.WaitingLine(t))
	}
	return "These targets of replication and events get nothing until you run `catena replicate targets enable` at the writable site. Check their addresses:\n" +
		formatNotes(append(lines, status.ExpiryNotes(all)...))
}

// resolveCommand returns a command that sends a request for each target. One that fails does not stop the others.
func resolveCommand(env cli.Env, in adminapi.WaitingTargetRequest, done string) *cobra.Command {
	c := &cobra.Command{Long: "--json prints the responses to POST /v1/site/target by name." + cli.AdminHelp}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, args []string) error {
		site, err := call(c.Context(), flags, adminapi.OpSite, adminapi.SiteRequest{})
		if err != nil {
			return err
		}
		chosen, err := chooseWaiting(site.Waiting, args)
		if err != nil {
			return err
		}
		results, text, failures := map[string]adminapi.EnabledTarget{}, "", []string{}
		for _, t := range chosen {
			in.Name, in.IsConfirmed = t.Name, len(args) > 0
			result, err := call(c.Context(), flags, adminapi.OpWaitingTarget, in)
			if err != nil {
				failures = append(failures, t.Name+" still waits: "+err.Error())
				continue
			}
			if result.Held != "" {
				failures = append(failures, t.Name+" is held: "+result.Held)
			}
			t.Caution, t.Problem, t.Held, results[t.Name] = "", "", "", result
			text += done + " " + status.WaitingLine(t) + ".\n" + formatNotes(result.Notes)
		}
		if len(chosen) == 0 {
			text = formatWaiting(nil)
		}
		return errors.Join(out.Print(results, text), phrase.ListError("some targets get nothing", failures))
	}
	return c
}

// chooseWaiting returns all targets if there are no names.
func chooseWaiting(all []adminapi.WaitingTarget, names []string) (chosen []adminapi.WaitingTarget, _ error) {
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		found := slices.DeleteFunc(slices.Clone(all), func(t adminapi.WaitingTarget) bool {
			return t.Name != name && !strings.HasPrefix(t.Name, name+"@") && !strings.HasPrefix(t.Name, name+":")
		})
		if len(found) != 1 {
			return nil, fmt.Errorf("%d targets that wait have the name %q: see `catena replicate targets list`", len(found), name)
		}
		chosen = append(chosen, found[0])
	}
	return chosen, nil
}
