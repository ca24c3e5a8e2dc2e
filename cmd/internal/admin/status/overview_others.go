package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/kms"
)

// This file has the findings that are not about a lost host, disk or file.

func keyFindings(st adminapi.Status) (out findings) {
	e := cmp.Or(st.Encryption, &adminapi.Encryption{})
	out.addIf(len(e.Problems) > 0, Finding{
		Level: Danger, Title: "An encryption key is unavailable.", Lines: e.Problems,
		Step: "Bring the key back. The files are intact: see docs/kms.md#when-a-key-is-unavailable.",
	})
	out.addIf(len(e.MissingFiles) > 0, Finding{
		Level: Danger, Title: "The file of the KMS root key is gone.", Lines: e.MissingFiles,
		Step: "Put the file back before a restart. If you have no copy, do not restart, and download the encrypted files now.",
	})
	out.addIf(len(e.TokenWarnings) > 0, Finding{
		Level: Warning, Title: "The token for Vault ends soon.", Lines: e.TokenWarnings,
		Step: "Replace the token, or encrypted files will fail: see docs/kms.md#the-token.",
	})
	out.addIf(len(e.Notes) > 0, Finding{Level: Warning, Title: "The change of the KMS root key is not complete.", Lines: sentences(e.Notes...)})
	out.addIf(e.Lost > 0, Finding{Level: Warning, IsStanding: true, Title: "Files that were encrypted under a lost KMS root key cannot be read."})
	out.addIf(len(e.TokenNotes) > 0, Finding{Level: Notice, Title: "The token for Vault may end.", Lines: e.TokenNotes})
	out.addIf(kms.IsLocal(e.RootKey), Finding{
		Level: Notice, Title: "The KMS root key is on the same disks as the data, so a stolen disk has it too.", Step: "Keep it in a file or in Vault: see docs/kms.md.",
	})
	if t := st.Trust; UnfinishedTrust(t) != "" {
		out = append(out, Finding{Level: Warning, Title: "A replacement of secrets is not finished.", Lines: sentences(slices.Concat(t.Pending, t.Blocked)...)})
	}
	return out
}

// serviceFindings returns the faults of the work beside reads and writes.
func serviceFindings(st adminapi.Status) (out findings) {
	expiry := cmp.Or(st.Expiry, &adminapi.Expiry{})
	out.addIf(len(st.AuditLogErrors) > 0, Finding{
		Level: Danger, Title: "The audit log cannot be written, so requests may go unrecorded.", Details: st.AuditLogErrors,
		Step: "Check the disk or the reader of `--audit-log`.",
	})
	out.addIf(st.DamagedIdentities > 0, Finding{
		Level: Danger, Title: "The records of some users or keys are damaged, so they are denied everything.", Details: linesOf(st, printAccessProblems),
		Step: "Find them in the server's log, and create them again. If it cannot decrypt an access key, replace only that key.",
	})
	out.addIf(expiry.ShortDaySeconds > 0, Finding{
		Level: Warning, Title: "Lifecycle rules delete files early.", Step: "Unless this is a test, restart without `--debug-lifecycle-day`.",
	})
	late := sentences(expiry.Error, st.UploadExpiryError)
	out.addIf(len(late) > 0 && st.Unwritable == 0, Finding{ // an outage explains these errors
		Level: Warning, Title: "Expired files or uploads are removed late.", Details: late, Step: "Wait for the next attempt. If this lasts, read the server's log.",
	})
	out.addIf(len(st.Settings.Differences) > 0, Finding{
		Level: Warning, Title: "Hosts differ in settings that protect data.", Lines: bodyOf(st, printSettingDifferences),
		Step: "Give them the same values, and restart those that you change.",
	})
	scrub := linesOf(st, func(b *strings.Builder, st adminapi.Status) { printScrubProblems(b, StoresInUse(st.Stores)) })
	out.addIf(len(scrub) > 0 && !hasDamagedFiles(st), Finding{
		Level: Warning, Title: "The last check of the disks has left data damaged or unverified.", Details: scrub,
		Step: "Verify all disks again, once they all work.", Action: ActionScrub, Command: "catena scrub --wait",
	})
	return slices.Concat(out, directoryFindings(st), eventFindings(st.Events), siteFindings(st.Replication))
}

// directoryFindings returns the faults of directories that have no store in use.
func directoryFindings(st adminapi.Status) (out findings) {
	if w := st.Witness; w != nil && w.Error != "" {
		out = append(out, Finding{
			Level: Danger, Title: "The server cannot go on without a lost disk, because it cannot write its state directory.", Details: linesOf(st, printWitness),
			Step: "Make " + w.Dir + " writable, or restart with all disks.",
		})
	}
	self := adminapi.Node{Host: st.Host, Ignored: st.Ignored, StateDirError: st.StateDirError}
	for _, n := range append([]adminapi.Node{self}, st.Nodes...) {
		hosts := []string{n.Host}
		out.addIf(n.MasterDiskFull, Finding{
			Level: Warning, Title: "The disk with the cluster's own records on host " + n.Host + " is full.", Hosts: hosts,
			Step: "Free some space there, and restart Catena on that host if a problem remains.",
		})
		out.addIf(n.StateDirError != "", Finding{
			Level: Warning, Title: "Host " + n.Host + " cannot write its state directory.", Hosts: hosts, Details: []string{n.StateDirError},
			Lines: []string{"A later start may create a new cluster if no disk is mounted, or use older copies of the directories."},
			Step:  "Make it writable or set another one with `--state-dir`, and restart.",
		})
		for _, d := range n.Ignored {
			path, step := d.Path, "If its disk was replaced or removed, take it out of the directories that the server starts with."
			if d.Covered {
				path, step = "below the mount point of "+path, ""
			}
			out = append(out, Finding{
				Level: Warning, IsStanding: true, Title: fmt.Sprintf("The directory %s on host %s is not used.", path, n.Host), Hosts: hosts,
				Lines: sentences(d.Reason), Step: step,
			})
		}
	}
	return out
}

// eventFindings is like TargetFindings, with the errors of the targets among the details.
func eventFindings(e *adminapi.Events) (out findings) {
	if e == nil {
		return nil
	}
	for _, t := range e.Targets {
		level, condition := TargetCondition(t)
		if level < Warning {
			continue
		}
		f := Finding{
			Level: level, Title: fmt.Sprintf("Event target %s needs attention: %s.", t.ID, condition),
			Step: phrase.Sentence(targetStep(t)), Action: ActionTargets, Details: targetSentences(t),
		}
		t.Failing, t.Stuck = false, nil
		f.Lines = targetSentences(t)
		out = append(out, f)
	}
	out.addIf(e.Problem != "", Finding{Level: Notice, Title: "Some waiting events could not be counted.", Details: []string{e.Problem}})
	return out
}

func targetSentences(t adminapi.Target) []string {
	facts := targetFacts(t)
	if len(facts) > 0 {
		facts[0] = "it " + facts[0]
	}
	return sentences(facts...)
}

func siteFindings(o *adminapi.ReplicationOverview) (out findings) {
	if o == nil {
		return nil
	}
	for _, f := range ReplicationFindings(o) {
		f.Title, f.Step, f.Lines, f.Action = phrase.Sentence(f.Title), phrase.Sentence(f.Step), sentences(f.Lines...), ActionReplication
		out = append(out, f)
	}
	if lines := sentences(SiteLines(o)...); len(lines) > 0 {
		out = append(out, Finding{Level: Notice, Title: lines[0], Lines: lines[1:]})
	}
	return out
}

// setupFindings returns why a cluster without a fault may not survive one.
func setupFindings(st adminapi.Status) (out findings) {
	add := func(applies bool, f Finding) {
		f.Level, f.IsStanding = Warning, true
		out.addIf(applies, f)
	}
	add(st.Factor == 1, Finding{Title: "Each file has only one copy, so the loss of a disk loses files.", Step: moreCopiesStep(st)})
	disks := storesByDisk(st)
	for _, stores := range disks {
		f := Finding{
			Title: phrase.Sentence(disksText(st, stores) + " are on one physical disk: if it fails, all of them fail"), Stores: stores,
			Step: "For real data, give each directory a disk of its own.",
		}
		if len(disks) > 1 && !HasSeveralNodes(st) && haveMostMasters(st, stores) {
			f.Lines = []string{"The server may be unable to start without that disk."}
		}
		add(len(stores) > 1, f)
	}
	add(HostRisk(st) != "", Finding{
		Title: "Some files have several copies on one host, and can become unavailable if it stops.", Details: linesOf(st, printSpread),
		Step: "Stop no host. The copies spread by themselves once enough hosts work, have room, and are not drained.",
	})
	spread := linesOf(st, printVoterSpread)
	add(HasSeveralNodes(st) && len(spread) > 0, Finding{
		Title: "One host has most copies of the cluster's own records, so nothing is repaired while it is down.", Details: spread,
		Step: "Run Catena with the role master on three hosts.",
	})
	witness := cmp.Or(st.Witness, &adminapi.Witness{})
	switch {
	case needsBothDisks(st):
		add(true, Finding{
			Title: "The server stops if either of its two disks fails.", Lines: sentences(witness.Problem),
			Step: "Add a third disk before you remove or replace one.", Command: "catena store add NEW_DIR",
		})
	case witness.Active:
		add(witness.Problem != "", Finding{Title: "The witness does not work, so the server may stop if a disk fails.", Lines: sentences(witness.Problem)})
	default:
		add(witness.Problem != "", Finding{Title: "The server has no witness, so it stops if most of its disks fail.", Lines: sentences(witness.Problem)})
	}
	if c := st.Coding; c != nil {
		add(len(c.Warnings) > 0, Finding{
			Title: "The data is not spread widely enough for the erasure code: the loss of one disk, host or rack may already make files unreadable.",
			Step:  "Add disks elsewhere. The details say where they are missing.", Details: c.Warnings,
		})
	}
	return out
}

func moreCopiesStep(st adminapi.Status) string {
	switch n := liveStores(st); {
	case n < 2:
		return "Add a disk with `catena store add NEW_DIR`, and run `catena factor 2`."
	case st.FactorGrowth != "" && st.StorageHosts >= 2: // the command would cancel the growth
		return ""
	default:
		return fmt.Sprintf("Run `catena factor %d`, which creates more copies.", min(n, 3))
	}
}

// hintFindings returns what is worth knowing, and puts no data at risk.
func hintFindings(st adminapi.Status) findings {
	out := maintenanceFindings(st)
	add := func(applies bool, f Finding) {
		f.Level = Notice
		out.addIf(applies, f)
	}
	add(st.Paused, Finding{Title: "Moves and drains are stopped. Repairs go on.", Step: "Resume the moves.", Action: ActionResume, Command: "catena plan resume"})
	add(st.FactorGrowth != "" && len(st.Nodes) > 0, Finding{Title: phrase.Sentence(st.FactorGrowth), Lines: []string{"Any `catena factor N` cancels that."}})
	// The advice for an outage lowers the factor, and nothing raises it again.
	add(st.Factor == 2 && st.Coding == nil && st.FactorGrowth == "" && !HasSeveralNodes(st) && countUsable(st.Stores) >= 3, Finding{
		Title: "Files get two copies, although there are disks for three.", Step: "Unless you want that, run `catena factor 3`.",
	})
	migrations := bodyOf(st, printMigrations)
	add(len(migrations) > 0, Finding{Title: "Buckets that are moving in are read-only until `catena migrate finish`.", Lines: migrations})
	if u := st.Uploads; u != nil {
		add(u.ExpirySeconds == 0 && u.IdleSeconds >= forgottenAfter, Finding{Title: "Space is taken by " + UploadsText(u.Total) + ".", Step: phrase.Sentence(abortUploadsAdvice)})
	}
	for _, line := range st.IgnoredSettings {
		add(true, Finding{Title: phrase.Sentence(line)})
	}
	add(len(st.Settings.Unknown) > 0, Finding{Title: "An earlier release runs on " + named("host", st.Settings.Unknown) + ", so the settings that protect data cannot be compared."})
	add(len(st.Forced) > 0 && !hasUnreleasedLoss(st.Forced), Finding{
		Title:   "An earlier recovery gave up data, or went on from older copies.",
		Details: linesOf(st, func(b *strings.Builder, st adminapi.Status) { printForced(b, st.Forced, false) }),
	})
	add(st.KeptAfterRestore, Finding{Title: "Data from before a restore is kept for `catena export --given-up`, until `catena lost release`."})
	if c := st.Coding; c != nil {
		add(len(c.Waits) > 0, Finding{Title: "The conversion to the erasure code waits.", Lines: linesOf(st, func(b *strings.Builder, _ adminapi.Status) { printConversion(b, c) })})
	}
	if st.Usable != nil && st.Usable.Better != nil {
		better := st.Usable.Better
		add(true, Finding{
			Title: fmt.Sprintf("With the erasure code %s, about %s more would fit.", better.Code, phrase.FormatSize(better.Gain)),
			Step:  "To convert while serving, run `" + strings.Join(better.Commands, "`, and then `") + "`.",
		})
	}
	add(canUpgrade(st), Finding{Title: "Some features of this release are off until you run `catena upgrade`."})
	return out
}
