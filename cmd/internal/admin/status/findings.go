package status

import (
	"cmp"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// The types of the admin API in which this package judges a cluster.
type (
	Finding = adminapi.Finding
	Kind    = adminapi.FindingKind
	Level   = adminapi.Level
)

// The levels, in rising order.
const (
	Good    = adminapi.Good
	Notice  = adminapi.Notice
	Warning = adminapi.Warning
	Danger  = adminapi.Danger
)

// The kinds that code tells apart, beside those of diskFaults. Other findings name their kind in place.
const (
	KindLinkBroken   Kind = "link_broken"
	KindFull         Kind = "full"
	KindRecordsFull  Kind = "records_disk_full"
	KindSharedHost   Kind = "copies_share_host"
	KindMoving       Kind = "layout_changing"
	kindHostDown     Kind = "host_down"
	kindLastCopy     Kind = "last_copy"
	kindObstacle     Kind = "obstacle"
	kindCopying      Kind = "copying"
	kindFilesDamaged Kind = "files_damaged"
	kindOldDamage    Kind = "old_data_damaged"
	kindMalformed    Kind = "records_malformed"
)

// The values of Finding.Action. The first two are about its only store.
const (
	ActionReplace     = "replace"
	ActionRemove      = adminapi.ActionRemove
	ActionScrub       = "scrub"
	ActionResume      = adminapi.ActionResume
	ActionMaintain    = "maintain"
	ActionTargets     = "targets"
	ActionReplication = "replication"
)

// Diagnose adds the findings to a status that has all its facts. The other arguments are those of Merge.
func Diagnose(out *adminapi.Status, st *master.Status, views *ClusterView, voters []chain.StoreID) {
	out.Findings = diagnose(*out, newAdviser(*out, st, views, voters))
	for i := range out.Stores {
		describeStore(&out.Stores[i], out.Findings)
	}
}

// FindingsOf returns the findings of a status, the most urgent first. A server of release 0.4 sends none, so they are drawn from its facts.
func FindingsOf(st adminapi.Status) []Finding {
	if st.Findings != nil {
		return st.Findings
	}
	return diagnose(st, nil)
}

// delays has the kinds that put no file at risk. They come last within their level, so that the headline has the gravest finding.
var delays = []Kind{"audit_webhook_fails", "event_target", "people_lapsing", "expiry_late"}

// diagnose returns one finding for each cause, and those that follow from them. d is nil for the status of an earlier release.
func diagnose(st adminapi.Status, d *adviser) []Finding {
	if !KnowsCluster(st) {
		return []Finding{whyUnknown(st)}
	}
	hosts, removals := hostFindings(st, d)
	causes := slices.Concat(hosts, linkFindings(st), diskFindings(st, d))
	all := slices.Concat(
		lossFindings(st), causes, leaderFindings(st), repairFindings(st, causes), cautions(st, causes), removals, conversionFindings(st),
		keyFindings(st.Encryption), serviceFindings(st), directoryFindings(st), TargetFindings(st.Events), siteFindings(st.Replication),
		setupFindings(st), layoutFindings(st, d), hintFindings(st),
	)
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Level, a.Level), cmp.Compare(slices.Index(delays, a.Kind), slices.Index(delays, b.Kind)))
	})
	return append([]Finding{}, all...) // nil would pass for an earlier release
}

// describeStore prints the findings about a store into the fields that the commands of release 0.4 show.
func describeStore(s *adminapi.Store, all []Finding) {
	var texts []string
	remedy, isRare := &adminapi.Remedy{}, false
	for _, f := range all {
		_, isFault := diskFaults[f.Kind]
		isAboutHost := len(f.Hosts) > 0 && !s.Serves()
		if !slices.Contains(f.Stores, s.ID) || !isFault && !isAboutHost && f.Kind != kindLastCopy && f.Kind != kindFilesDamaged {
			continue
		}
		texts = slices.Concat(texts, []string{f.Title}, f.Lines, []string{f.Step, quoted(f.Command)}, f.Details)
		remedy.Cautions = append(remedy.Cautions, f.Lines...)
		if remedy.Step == "" && (f.Kind != kindHostDown || f.Command != "") {
			remedy.Step, remedy.Command, remedy.Action = f.Step, f.Command, f.Action
		}
		isRare = isRare || f.Kind == diskRefilled || f.Kind == diskRecords // these commands show such a disk only if it has no remedy
	}
	s.Next, s.Remedy = strings.Join(nonEmpty(texts...), " "), nil
	if s.Next != "" && !isRare {
		s.Remedy = remedy
	}
}

type findings []Finding

func (all *findings) addIf(applies bool, f Finding) {
	if applies {
		*all = append(*all, f)
	}
}

func hasKind(all []Finding, kinds ...Kind) bool {
	return slices.ContainsFunc(all, func(f Finding) bool { return slices.Contains(kinds, f.Kind) })
}
