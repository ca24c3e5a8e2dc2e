package status

import (
	"cmp"
	"fmt"
	"slices"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file has the findings about the work beside reads and writes, and about directories without a store.

func serviceFindings(st adminapi.Status) (out findings) {
	expiry, trust := cmp.Or(st.Expiry, &adminapi.Expiry{}), cmp.Or(st.Trust, &adminapi.Trust{})
	unfinished := sentences(slices.Concat(trust.Pending, trust.Blocked)...)
	out.addIf(len(unfinished) > 0, Finding{Kind: "secrets_unfinished", Level: Warning, Title: "A replacement of secrets is not finished.", Lines: unfinished})
	out.addIf(len(st.AuditLogErrors) > 0, Finding{
		Kind: "audit_log", Level: Danger, Title: "The audit log cannot be written, so requests may go unrecorded.", Details: st.AuditLogErrors,
		Step: "Check the disk or the reader of `--audit-log`.",
	})
	out = append(out, auditWebhookFindings(st)...)
	out.addIf(st.DamagedIdentities > 0, Finding{
		Kind: "identities_damaged", Level: Danger, Title: "The records of some users or keys are damaged, so they are denied everything.",
		Details: []string{fmt.Sprintf("The log names %s with \"identity record is damaged\" or \"cannot decrypt access key\".", phrase.CountOf(st.DamagedIdentities, "record"))},
		Step:    "Find them in the server's log, and create them again. If it cannot decrypt an access key, replace only that key.",
	})
	out = append(out, peopleFindings(st.People)...)
	out.addIf(expiry.ShortDaySeconds > 0, Finding{
		Kind: "short_lifecycle_day", Level: Warning, Title: "Lifecycle rules delete files early.", Step: "Unless this is a test, restart without `--debug-lifecycle-day`.",
		Details: []string{fmt.Sprintf("A day lasts %g s on at least one host.", expiry.ShortDaySeconds)},
	})
	late := sentences(expiry.Error, st.UploadExpiryError)
	out.addIf(len(late) > 0, Finding{
		Kind: "expiry_late", Level: Warning, Title: "Expired files or uploads are removed late.", Details: late,
		IsConsequence: st.Unwritable > 0, Step: when(st.Unwritable == 0, "The server tries again. If this lasts, read its log."),
	})
	var differences, unverified []string
	for _, s := range st.Settings.Differences {
		differences = append(differences, nonEmpty(s.Name+" is "+SettingValuesText(s), s.Risk)...)
	}
	out.addIf(len(differences) > 0, Finding{
		Kind: "settings_differ", Level: Warning, Title: "Hosts differ in settings that protect data.", Lines: differences,
		Step: "Give them the same values, and restart those that you change.",
	})
	for _, s := range StoresInUse(st.Stores) {
		for _, problem := range ScrubProblems(s.Scrub) {
			unverified = append(unverified, fmt.Sprintf("store %.8s: %s", s.ID, problem))
		}
	}
	isExplained := len(st.DamagedObjects) > 0 || len(st.MalformedRows) > 0
	out.addIf(len(unverified) > 0 && !isExplained, Finding{
		Kind: "scrub_incomplete", Level: Warning, Title: "The last check of the disks has left data damaged or unverified.", Details: unverified,
		Step: "Verify all disks again, once they all work.", Action: ActionScrub, Command: "catena scrub --wait",
	})
	return out
}

func directoryFindings(st adminapi.Status) (out findings) {
	if w := st.Witness; w != nil && w.Error != "" {
		out = append(out, Finding{
			Kind: "witness_unwritable", Level: Danger, Title: "The server cannot go on without a lost disk, because it cannot write its state directory.",
			Step:    "Make " + w.Dir + " writable, or restart with all disks.",
			Details: sentences(w.Error, "if both are lost for good, stop the server and run `catena recover DIR...`"),
		})
	}
	self := adminapi.Node{Host: st.Host, Ignored: st.Ignored, StateDirError: st.StateDirError}
	for _, n := range append([]adminapi.Node{self}, st.Nodes...) {
		hosts := []string{n.Host}
		out.addIf(n.MasterDiskFull, Finding{
			Kind: KindRecordsFull, Level: Warning, IsAwaited: true, Title: "The disk with the cluster's own records on host " + n.Host + " is full.", Hosts: hosts,
			Step: "Free some space there, and restart Catena on that host if a problem remains.",
		})
		out.addIf(n.StateDirError != "", Finding{
			Kind: "state_dir_unwritable", Level: Warning, Title: "Host " + n.Host + " cannot write its state directory.", Hosts: hosts, Details: []string{n.StateDirError},
			Lines: []string{"A later start may create a new cluster if no disk is mounted, or use older copies of the directories."},
			Step:  "Make it writable or set another one with `--state-dir`, and restart.",
		})
		for _, d := range n.Ignored {
			out = append(out, Finding{
				Kind: "directory_unused", Level: Warning, IsStanding: true, Hosts: hosts, Lines: sentences(d.Reason),
				Title: fmt.Sprintf("The directory %s%s on host %s is not used.", when(d.Covered, "below the mount point of "), d.Path, n.Host),
				Step: when(!d.Covered, "If its disk was replaced or removed, take it out of the directories that the server starts with. "+
					"If it is a new disk, add it with `catena store add`."),
			})
		}
	}
	return out
}

// siteFindings returns the findings about other sites in whole sentences, and this site's part in a pair.
func siteFindings(o *adminapi.ReplicationOverview) (out findings) {
	if o == nil {
		return nil
	}
	for _, f := range ReplicationFindings(o) {
		f.Title, f.Step, f.Lines, f.Action = phrase.Sentence(f.Title), phrase.Sentence(f.Step), sentences(f.Lines...), ActionReplication
		out = append(out, f)
	}
	if lines := sentences(SiteLines(o)...); len(lines) > 0 {
		out = append(out, Finding{Kind: "site", Level: Notice, Title: lines[0], Lines: lines[1:]})
	}
	return out
}
