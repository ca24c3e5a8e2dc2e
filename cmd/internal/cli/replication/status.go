package replication

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

const noReplications = "No bucket is replicated. `catena replicate add` starts that.\n"

func listCommand(env cli.Env) *cobra.Command {
	c := reportCommand(env, formatList)
	c.Use, c.Short = "list [BUCKET]", "List the targets and their rules"
	c.Long = "List the targets of a bucket, or of all, with their rules.\n\n--json prints the response to POST /v1/replication/status." + cli.AdminHelp
	return c
}

func statusCommand(env cli.Env) *cobra.Command {
	c := reportCommand(env, func(all []adminapi.ReplicationStatus) string {
		var texts []string
		for _, r := range all {
			texts = append(texts, formatStatus(&r, time.Now()))
		}
		return strings.Join(texts, "\n")
	})
	c.Use, c.Short = "status [BUCKET]", "Show up to when each copy is complete"
	c.Long = "Show up to which moment each copy is complete, what is pending, and what has failed. With a bucket, it lists the keys that have\n" +
		"failed, and why.\n\n--json prints the response to POST /v1/replication/status." + cli.AdminHelp
	return c
}

func reportCommand(env cli.Env, format func([]adminapi.ReplicationStatus) string) *cobra.Command {
	c := &cobra.Command{Args: cli.WantArgs(0, 1)}
	flags, out := cli.AddAdminFlags(c, env), cli.AddOutput(c, env)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := adminapi.CheckBucketNames(args...); err != nil {
			return cli.Usage(err)
		}
		in := adminapi.ReplicationsRequest{Bucket: strings.Join(args, "")}
		all, err := call(c.Context(), flags, adminapi.OpReplications, in)
		switch {
		case err != nil:
			return err
		case len(all.Replications) > 0:
			return out.Print(all, format(all.Replications)+formatReplicas(all.Replicas))
		case len(all.Replicas) > 0:
			return out.Print(all, formatReplicas(all.Replicas))
		case in.Bucket != "":
			return out.Print(all, "The bucket "+in.Bucket+" is not replicated.\n")
		}
		return out.Print(all, noReplications)
	}
	return c
}

func formatReplicas(all []adminapi.SingleReplica) (text string) {
	for _, r := range all {
		text += fmt.Sprintf("%s is a read-only copy of %q at another site, since %s.\n", r.Bucket, r.Source, r.Since.Format(time.RFC3339))
	}
	if text != "" {
		text += "  Only the source knows how complete a replica is. `catena replicate promote --bucket NAME` makes one writable, and ends its copying.\n"
	}
	return text
}

func formatList(all []adminapi.ReplicationStatus) string {
	rows := [][]string{{"BUCKET", "TARGET", "STATE", "COPIES"}}
	var warnings string
	for _, r := range all {
		rows = append(rows, []string{r.Bucket, r.Target, r.State, formatRules(&r)})
		for _, w := range r.Warnings {
			warnings += fmt.Sprintf("warning: %s -> %s: %s\n", r.Bucket, r.Target, w)
		}
	}
	return phrase.FormatTable("", rows) + warnings
}

func formatRules(r *adminapi.ReplicationStatus) string {
	var texts []string
	for _, rule := range r.Rules {
		if !rule.IsDisabled {
			texts = append(texts, formatRule(rule, r.IsCatena))
		}
	}
	if len(texts) == 0 {
		return "nothing"
	}
	if r.Bandwidth > 0 {
		texts = append(texts, "at most "+phrase.FormatSize(r.Bandwidth)+"/s")
	}
	return strings.Join(texts, "; ")
}

func formatRule(r adminapi.ReplicationRule, hasHistory bool) string {
	text := "current versions"
	if hasHistory {
		text = "all versions"
	}
	if r.Prefix != "" {
		text += fmt.Sprintf(" below %q", r.Prefix)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Tags)) {
		text += fmt.Sprintf(", tagged %s=%s", name, r.Tags[name])
	}
	if r.SkipMarkers {
		text += ", no delete markers"
	}
	if r.Deletes {
		text += ", permanent deletions"
	}
	return text
}

func formatStatus(r *adminapi.ReplicationStatus, now time.Time) string {
	var b strings.Builder
	line := func(label, format string, args ...any) {
		fmt.Fprintf(&b, "  %-9s %s\n", label, fmt.Sprintf(format, args...))
	}
	fmt.Fprintf(&b, "%s -> %s: %s\n", r.Bucket, r.Target, r.State)
	if r.Reason != "" {
		line("because", "%s", r.Reason)
	}
	for _, w := range r.Warnings {
		line("warning", "%s", w)
	}
	if r.Error != "" {
		line("error", "%s", r.Error)
	}
	if r.IsDenied && r.Site == "" {
		line("next", "the target refuses the keys: repeat `catena replicate add %s --to %s` with valid ones", r.Bucket, r.Target)
	}
	if !r.ErrorSince.IsZero() {
		line("since", "%s", status.MomentText(r.ErrorSince, now))
	}
	line("copy", "%s", status.CopyText(status.BucketCopy(r), func(t time.Time) string { return status.MomentText(t, now) }))
	if r.IsCatena {
		line("health", "%s", status.HealthLine("the target", r.Health, now))
	}
	for _, text := range status.DamagedLines(r.Health) {
		line("", "%s", text)
	}
	if !r.CheckedAt.IsZero() {
		line("checked", "%s", status.MomentText(r.CheckedAt, now))
	}
	if len(r.Lacks) > 0 {
		line("without", "%s, which the target cannot keep", strings.Join(r.Lacks, ", "))
	}
	line("pending", "%s", phrase.CountText(r.Pending, "change", "changes"))
	line("copied", "%s, %s", phrase.CountText(r.Copied.Objects, "version", "versions"), phrase.FormatSize(r.Copied.Bytes))
	if c := r.Comparing; c != nil {
		line("comparing", "%s", formatComparison(c))
	} else if c := r.Compared; c != nil {
		line("compared", "%s: %s", status.MomentText(c.Finished, now), formatComparison(c))
	}
	switch {
	case r.Failed > 0 && len(r.Failures) == 0:
		line("failed", "%s; `catena replicate status %s` lists them", phrase.CountText(r.Failed, "change", "changes"), r.Bucket)
	case r.Failed > 0:
		line("failed", "%s, which the server tries again from time to time", phrase.CountText(r.Failed, "change", "changes"))
	}
	return b.String() + formatFindings("    ", r.Failures)
}

func formatComparison(c *adminapi.Comparison) string {
	text := fmt.Sprintf("%s, %d to copy", phrase.CountText(c.Keys, "key", "keys"), c.Differences)
	if c.OnlyThere > 0 {
		text += fmt.Sprintf(", %d only at the target", c.OnlyThere)
	}
	return text
}

func formatFindings(indent string, findings []adminapi.ReplicationFinding) string {
	var b strings.Builder
	for _, f := range findings {
		fmt.Fprintf(&b, "%s%q: %s\n", indent, f.Key, phrase.Printable(f.Reason, ""))
	}
	return b.String()
}
