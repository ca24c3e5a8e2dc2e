package status

import (
	"cmp"
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// This file has the findings about a cluster without a fault: why it may not survive one, and what would suit it better.

// setupFindings returns the risks in the places of disks, copies and voters.
func setupFindings(st adminapi.Status) (out findings) {
	add := func(applies bool, f Finding) {
		f.Level, f.IsStanding = Warning, true
		out.addIf(applies, f)
	}
	disks := storesByDisk(st)
	for _, stores := range disks {
		voters := filter(mastersWithFiles(st), func(id string) bool { return slices.Contains(idsOf(stores), id) })
		add(len(stores) > 1, Finding{
			Kind: "shared_disk", Title: disksAre(st, stores, "", "are on one physical disk: if it fails, all of them fail"), Stores: idsOf(stores),
			Lines: nonEmpty(
				when(st.Coding != nil && len(st.Coding.Warnings) > 0, "Its loss can make files unreadable."),
				when(len(disks) > 1 && !HasSeveralNodes(st) && canStartWith(st, len(voters)), "The server may be unable to start without that disk."),
			),
			Step: "For real data, give each directory a disk of its own.",
		})
	}
	add(HostRisk(st) != "", Finding{
		Kind: KindSharedHost, IsAwaited: st.SharingHost > 0, Title: "Some files have several copies on one host, and can become unavailable if it stops.",
		Step:    "Stop no host. The copies spread by themselves once enough hosts work, have room, and are not drained.",
		Details: sentences(HostRisk(st), "a disk has room while an eighth of its space, and at least 256 MiB, stays free"),
	})
	voters := map[string]int{}
	for _, m := range filter(st.Masters, func(m adminapi.Master) bool { return m.Role != master.RoleSpare }) {
		host := hostOf(st, m.Node)
		voters[host]++
		add(HasSeveralNodes(st) && st.Leader != "" && voters[host] == st.VotersWanted/2+1, Finding{
			Kind: "records_share_host", Title: "Host " + host + " has most copies of the cluster's own records, so nothing is repaired while it is down.",
			Step: spreadRecordsStep(st),
		})
	}
	witness := cmp.Or(st.Witness, &adminapi.Witness{})
	title := "The server has no witness, so it can stop if " + numberWord((st.VotersWanted+1)/2) + " of its disks fail."
	f := Finding{Kind: "no_witness", Title: title, Lines: sentences(witness.Problem)}
	needsBoth := st.VotersWanted == 2 && !witness.Active
	switch {
	case needsBoth && witness.Volume != "": // the volume is the remedy, and the lines name it
		f.Title = "The server has no witness, so it stops if either of its two disks fails."
	case needsBoth:
		f.Title, f.Step, f.Command = "The server stops if either of its two disks fails.", "Add a third disk before you remove or replace one.", "catena store add NEW_DIR"
	case witness.Active:
		f.Title = "The witness does not work, so the server may stop if a disk fails."
	}
	add(needsBoth || witness.Problem != "", f)
	return out
}

// layoutFindings returns at most one finding about the code and the number of copies, the one with the greatest risk.
func layoutFindings(st adminapi.Status, d *adviser) []Finding {
	l := cmp.Or(st.Layout, &adminapi.LayoutAdvice{})
	risks := spreadRisks(st, d)
	// While a disk is away, the best layout is that of the remaining ones.
	canApply := l.IsBetter && !hasDiskAway(st) && presentObstacle(st) == nil && !isNew(st)
	isSafer := canApply && l.Best.Survives.Disks > l.Present.Survives.Disks
	f := Finding{Kind: "better_layout", Level: Warning, IsStanding: true, Command: "catena layout apply"}
	f.Step = when(st.Feature < chain.FeatureLayouts, "First run `catena upgrade`. ") + "Move to " + LayoutText(l.Best) + " while serving. `catena layout` shows what that gives."
	switch {
	case st.Factor == 1:
		f.Kind, f.Title = "one_copy", "Each file has only one copy, so the loss of a disk loses files."
		if step := moreCopiesStep(st); !isSafer || step == "" {
			f.Step, f.Command = step, ""
		}
	case canApply && l.Best.Survives.Host && !l.Present.Survives.Host:
		f.Kind, f.Title = "host_loss", "With "+LayoutText(l.Present)+", the files do not survive the loss of a host."
	case len(risks) > 0:
		f.Kind, f.Title, f.Lines, f.Details = "not_spread", "The data is not spread widely enough for the erasure code.", risks, sentences(st.Coding.Warnings...)
		f.Step, f.Command = "Add disks elsewhere. `catena status --verbose` says where they are missing.", ""
	case isSafer:
		f.Level, f.Title = Notice, "On these disks, the files could survive "+SurvivalText(l.Best.Survives)+"."
	case st.Factor == 2 && st.Coding == nil && st.FactorGrowth == "" && !HasSeveralNodes(st) && countUsable(st.Stores) >= 3:
		// The advice for an outage lowers the factor, and nothing raises it again.
		command := "catena layout apply --survive 2"
		if st.Layout == nil || st.Feature < chain.FeatureLayouts {
			command = "catena factor 3"
		}
		f.Level, f.Title, f.Step, f.Command = Notice, "Files get two copies, although there are disks for three.", "Unless you want that, run `"+command+"`.", ""
	case st.Usable != nil && st.Usable.Better != nil:
		better := st.Usable.Better
		f.Level, f.Title = Notice, fmt.Sprintf("With the erasure code %s, about %s more would fit.", better.Code, phrase.FormatSize(better.Gain))
		if n := len(better.Commands); st.Layout == nil && n > 0 { // an earlier release has other commands
			f.Step, f.Command = "Convert while serving.", better.Commands[n-1]
		}
	default:
		return nil
	}
	return []Finding{f}
}

// moreCopiesStep is for a cluster with one copy and without a better layout. It is empty if the copies grow by themselves.
func moreCopiesStep(st adminapi.Status) string {
	switch n := countUsable(st.Stores); {
	case st.FactorGrowth != "" && st.StorageHosts >= 2: // a command would cancel the growth
		return ""
	case n < 2 && st.Layout != nil:
		return "Add a disk with `catena store add NEW_DIR --apply`."
	case n < 2:
		return "Add a disk with `catena store add NEW_DIR`, and run `catena factor 2`."
	default:
		return fmt.Sprintf("Run `catena factor %d`, which creates more copies.", min(n, 3))
	}
}

// spreadRisks names the losses that a code does not survive, because its shards or its voters are too close together. Directories
// on one disk have a finding of their own.
func spreadRisks(st adminapi.Status, d *adviser) (lines []string) {
	if st.Coding == nil || len(st.Coding.Warnings) == 0 {
		return nil
	}
	if d == nil {
		return nonEmpty(when(HasSeveralNodes(st), "The loss of one host or rack may already make files unreadable."))
	}
	for _, domain := range crowdedDomains(d.masters) {
		if domain.Level != "disk" || len(storesByDisk(st)) == len(StoresInUse(st.Stores)) {
			lines = append(lines, fmt.Sprintf("The loss of %s %q makes files unreadable.", domain.Level, domain.Name))
		}
	}
	if c := d.masters.Coding; lacksVoters(c.Settings, c.Voters, st.VotersWanted) {
		lines = append(lines, "The cluster's own records survive fewer lost disks than the files do: they need more disks on hosts with the role master.")
	}
	return lines
}

// hintFindings returns what is worth knowing, and puts no data at risk.
func hintFindings(st adminapi.Status) (out findings) {
	add := func(applies bool, f Finding) {
		f.Level = Notice
		out.addIf(applies, f)
	}
	var hosts []string
	for _, n := range st.Nodes {
		add(isInMaintenance(n) && n.Alive && !slices.Contains(hosts, n.Host), Finding{
			Kind: "maintenance", Title: fmt.Sprintf("Host %s is in maintenance until %s.", n.Host, timeText(n.MaintenanceUntil)), Hosts: []string{n.Host},
			Step: "End the maintenance when the work is done.", Action: ActionMaintain, Command: endCommand(n.Host),
		})
		hosts = append(hosts, n.Host)
	}
	add(st.Paused, Finding{Kind: "moves_stopped", Title: "Moves and drains are stopped. Repairs go on.", Step: "Resume the moves.", Action: ActionResume, Command: "catena plan resume"})
	add(st.FactorGrowth != "" && len(st.Nodes) > 0, Finding{
		Kind: "copies_grow", Title: "Files get three copies by themselves once three hosts work and have room.",
		Lines: []string{"Any `catena factor N` cancels that."}, Details: sentences(st.FactorGrowth),
	})
	migrations := migrationLines(st)
	add(len(migrations) > 0, Finding{Kind: "migration", Title: "Buckets that are moving in are read-only until `catena migrate finish`.", Lines: migrations})
	if u := st.Uploads; u != nil {
		add(u.ExpirySeconds == 0 && u.IdleSeconds >= forgottenAfter, Finding{
			Kind: "uploads_forgotten", Title: "Space is taken by " + UploadsText(u.Total) + ".",
			Step: "`catena bucket abort-uploads --older-than 1d` aborts those without activity for a day, and `--upload-expiry` does so by itself.",
		})
	}
	for _, line := range st.IgnoredSettings {
		add(true, Finding{Kind: "setting_ignored", Title: phrase.Sentence(line)})
	}
	add(len(st.Settings.Unknown) > 0, Finding{
		Kind: "settings_unknown", Title: "An earlier release runs on " + named("host", st.Settings.Unknown) + ", so the settings that protect data cannot be compared.",
	})
	add(len(st.Forced) > 0 && !hasUnreleasedLoss(st.Forced), Finding{Kind: "earlier_recovery", Title: "An earlier recovery gave up data, or went on from older copies."})
	add(st.KeptAfterRestore, Finding{Kind: "kept_after_restore", Title: "Data from before a restore is kept for `catena export --given-up`, until `catena lost release`."})
	add(canUpgrade(st), Finding{Kind: "upgrade", Title: "Some features of this release are off until you run `catena upgrade`."})
	return out
}

// spreadRecordsStep returns what takes the majority of the voters from one host. Each voter needs a directory.
func spreadRecordsStep(st adminapi.Status) string {
	hosts := map[string]bool{}
	for _, n := range st.Nodes {
		if n.Intent == "" && slices.Contains(n.Roles, chain.RoleMaster.String()) {
			hosts[n.Host] = true
		}
	}
	if len(hosts) < 3 {
		return "Run Catena with the role master on three hosts."
	}
	return "If that lasts, add a disk to another host, or add a host."
}
