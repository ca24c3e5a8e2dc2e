package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/keyfilter"
	"catena/cmd/internal/replicate/rule"
)

// shownCopy is a replication with its condition.
type shownCopy struct {
	adminapi.ReplicationStatus
	Level                status.Level
	Condition, Unchecked string
}

func showReplication(r request) error {
	overview := *cmp.Or(r.status.Replication, &adminapi.ReplicationOverview{Time: time.Now()})
	data := fields{}
	// The reports of the status are too old to show a change that was just made.
	fresh, err := adminapi.OpReplications.Call(r.Context(), r.admin, adminapi.ReplicationsRequest{})
	data["Err"] = err
	if err == nil {
		overview.Buckets, overview.Replicas = fresh.Replications, fresh.Replicas
	}
	var shown []shownCopy
	for _, report := range overview.Buckets {
		level, condition := status.CopyCondition(report, overview.Time)
		shown = append(shown, shownCopy{ReplicationStatus: report, Level: level, Condition: condition, Unchecked: status.UncheckedText(&report)})
	}
	if bucket := r.FormValue("failed"); bucket != "" {
		detailed, err := adminapi.OpReplications.Call(r.Context(), r.admin, adminapi.ReplicationsRequest{Bucket: bucket})
		if err != nil {
			return err
		}
		data["Detailed"] = detailed.Replications
	}
	data["Copies"], data["Site"], data["Problems"] = shown, status.SiteLines(&overview), status.ReplicationFindings(&overview)
	return r.render("replication", data)
}

// replicationActions has the page's actions, and the message after each. It is read-only.
var replicationActions = map[string]string{
	adminapi.PauseReplication:  "Paused the copy. Changes are still recorded.",
	adminapi.ResumeReplication: "Resumed the copy.",
	adminapi.ResyncReplication: "Both sides are being compared again.",
}

func changeReplication(r request) error {
	in := adminapi.ChangeReplication{Action: r.FormValue("action"), Bucket: r.FormValue("bucket"), Target: r.FormValue("target")}
	message, ok := replicationActions[in.Action]
	if !ok {
		return web.Errorf(http.StatusBadRequest, "This page has no action %.100q.", in.Action)
	}
	changed, err := adminapi.OpChangeReplication.Call(r.Context(), r.admin, in)
	if err != nil {
		return err
	}
	for _, note := range changed.Notes {
		message += " " + note
	}
	return r.Done("replication", message)
}

func showReplicationForm(r request) error {
	return r.render("replication-add", fields{"Bucket": r.FormValue("bucket")})
}

// addReplication is only for the first root. A copy gives its target every object, which no grant on the cluster allows.
func addReplication(r request) error {
	field := func(name string) string { return strings.TrimSpace(r.FormValue(name)) }
	in := adminapi.AddReplication{
		Bucket: field("bucket"), To: field("to"), AccessKey: field("access-key"), SecretKey: field("secret-key"), Region: field("target-region"),
		Rules: []adminapi.ReplicationRule{{Prefix: r.FormValue("prefix"), Deletes: field("deletes") != "", StorageClass: field("storage-class")}},
		// If the bucket has the target already, an empty field keeps its setting. The checkbox always applies.
		Keep: slices.DeleteFunc(rule.SettingNames(), func(name string) bool { return name == "deletes" || r.FormValue(name) != "" }),
	}
	if !r.User.IsFirstRoot {
		return web.Errorf(http.StatusForbidden, "Adding a copy needs the admin credentials.")
	}
	if _, _, err := rule.ParseURL(in.To); err != nil {
		return err
	}
	var err error
	in.Bandwidth, err = input.ParseRate(cmp.Or(field("bandwidth"), "0"))
	if err != nil {
		return web.Errorf(http.StatusBadRequest, "Most bytes a second: %v.", err)
	}
	if text := field("target-ca"); text != "" {
		in.CA, err = rule.Certificates(text)
		if err != nil {
			return err
		}
	}
	added, err := adminapi.OpAddReplication.Call(r.Context(), r.admin, in)
	if err != nil {
		return fmt.Errorf("cannot add the copy: %w", err)
	}
	lines := append(prefixWarnings(r, in), addedLines(added)...)
	return r.render("result", fields{"Title": "Saved the copy of " + in.Bucket, "Lines": lines, "Next": "replication"})
}

// prefixWarnings reports a prefix that matches nothing, because its copy would be current and empty. The bucket may belong to another
// account, so the admin API counts. A page that asks first would contain the secret key.
func prefixWarnings(r request, in adminapi.AddReplication) (lines []string) {
	count := keyfilter.AdminCounter(func(ctx context.Context, call func(context.Context, adminapi.Client) error) error {
		return call(ctx, r.admin)
	})
	for _, message := range count.Warnings(r.Context(), keyfilter.OfReplication(in.Bucket, in.Rules, "`catena replicate add` takes several")...) {
		lines = append(lines, "Warning: "+message+".")
	}
	return lines
}

func addedLines(added adminapi.AddedReplication) []string {
	what := "the current version of each key"
	if added.IsCatena {
		what = "all versions"
	}
	out := []string{"The target " + added.Target + " gets " + what + "."}
	for _, change := range added.Changes {
		out = append(out, "Changed "+change+".")
	}
	if added.Held != "" {
		out = append(out, "Nothing is copied yet, because "+added.Held+".")
	}
	return append(out, added.Notes...)
}
