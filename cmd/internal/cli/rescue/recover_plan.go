package rescue

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/recovery"
	"catena/cmd/internal/secrets/keys"
	"catena/master/state"
	"catena/objectd/store"
)

// This file describes a recovery to the operator.

// recoveryPlan is the result of `catena recover`.
type recoveryPlan struct {
	Cluster chain.ClusterID `json:"cluster"`
	Way     recovery.Way    `json:"way"`
	// Needed is false if the server can start and serve as it is. Prepared is set once the directories are changed for their next
	// start, and Done once a running server has carried out the plan.
	Needed   bool `json:"needed"`
	Prepared bool `json:"prepared"`
	Done     bool `json:"done,omitempty"`
	// ID identifies the new history.
	ID chain.ID128 `json:"id,omitzero"`
	// The lists have sentences. Losses need --i-accept-data-loss, and Unknown is what no directory can show.
	Found   []string `json:"found"`
	Steps   []string `json:"steps,omitempty"`
	Losses  []string `json:"losses,omitempty"`
	Unknown []string `json:"unknown,omitempty"`
	Next    []string `json:"next,omitempty"`
	// OlderChains go on from an older replica, and LostChains have none.
	OlderChains []chain.ChainID `json:"older_chains,omitempty"`
	LostChains  []chain.ChainID `json:"lost_chains,omitempty"`
	// Repairs describes the stores that this run has repaired or salvaged. Heal and Restore are the results of their ways.
	Repairs []store.Report `json:"repairs,omitempty"`
	Heal    *adminapi.Heal `json:"heal,omitempty"`
	Restore *restoreResult `json:"restore,omitempty"`

	// result says what the step has done, or why none is needed.
	result string
	// isSequel is set if this run has already carried out another step.
	isSequel bool
}

func (p *recoveryPlan) text() string {
	text := section("Found", p.Found)
	if p.isSequel {
		text = "\nThat is done.\n\n" + text
	}
	switch {
	case !p.Needed && p.isSequel:
		return text + "\nNothing else is needed: " + p.result + ".\n" + section("Next", p.Next)
	case !p.Needed:
		return text + "\nNo recovery is needed, so nothing was changed: " + p.result + ".\n" + section("Next", p.Next)
	case len(p.Steps) == 0:
		return text
	case p.Way == recovery.Heal: // "no loss is known" would seem to deny the objects that are lost
		return text + "\n" + section("Plan", p.Steps)
	}
	losses := p.Losses
	if len(losses) == 0 {
		losses = []string{"no loss is known"}
	}
	return text + "\n" + section("Plan", p.Steps) + "\n" + section("Lost", slices.Concat(losses, p.Unknown))
}

const lostAdvice = "`catena lost` lists the lost objects; keep the lost disks, because `catena recover --found DIR` heals objects from one that works again"

// chainSteps describes what happens to the chains that have only an older replica, and to those that have none.
func chainSteps(older, lost int) (lines []string) {
	if older > 0 {
		lines = append(lines, fmt.Sprintf("go on with the newest copy that is left of %s", phrase.CountOf(older, "chain")))
	}
	if lost > 0 {
		lines = append(lines, fmt.Sprintf("start %s empty, so that every key can be written again", phrase.CountOf(lost, "lost chain")))
	}
	return lines
}

func olderChainsLoss(n int) string {
	return fmt.Sprintf("the latest writes and deletes of %s, including locked versions, because no complete copy is left", phrase.CountOf(n, "chain"))
}

func section(title string, lines []string) string {
	return title + ":\n  - " + strings.Join(lines, "\n  - ") + "\n"
}

func (f *findings) describeSalvage(p *recoveryPlan) {
	for _, dir := range f.Incomplete {
		p.Steps = append(p.Steps, fmt.Sprintf("salvage the store in %s; that cannot be undone, so first put back any missing files, and copy the directory", dir))
	}
	p.Steps = append(p.Steps, "if a lost record may have deleted objects or settings, only list them, until --uncertain says whether to omit or keep them")
	p.Losses = []string{"the writes and deletes in the lost records, unless another store has them"}
}

func (f *findings) describeNewHistory(p *recoveryPlan) {
	p.Found = append(p.Found, f.foundCluster()...)
	p.ID, p.Steps, p.Losses, p.Unknown, p.Next = f.Plan.Orders.ID, f.steps(), f.losses(), f.unknown(), f.next()
	if f.canStart() && !f.isOlderCopy {
		p.Found = append(p.Found, "the server can also start WITHOUT a recovery, and what is absent can then still return; `catena recover` also works while it runs")
	}
	p.OlderChains = f.Effects.Older
	for _, lost := range f.Effects.Lost {
		p.LostChains = append(p.LostChains, lost.Chain)
	}
}

func (f *findings) foundDirs() (lines []string) {
	for _, u := range f.dirs.Use {
		line := fmt.Sprintf("%s has store %.8s", u.Path, u.Store)
		switch {
		case slices.Contains(f.Incomplete, u.Path):
			line += ", which has lost records"
		case slices.Contains(f.Repairable, u.Path):
			line += ", which is damaged"
		case slices.Contains(f.dirs.Unidentified, u):
			line += ", but its identity file is damaged or missing"
		case slices.Contains(f.dirs.Copies, u.Store):
			line += ", but only an older copy of it"
		}
		lines = append(lines, line)
	}
	for _, d := range f.dirs.Ignored {
		lines = append(lines, fmt.Sprintf("%s is not used: %s", d.Path, d.Reason))
	}
	for _, l := range f.dirs.Lost {
		lines = append(lines, fmt.Sprintf("store %.8s, last at %s, is absent", l.Store.ID, l.Store.Path))
	}
	if f.dirs.Record.Gone {
		lines = append(lines, "THE CLUSTER WAS ALREADY RECOVERED WITHOUT THIS HOST, and may be running: this would make a second one")
	}
	return lines
}

func (f *findings) foundCluster() (lines []string) {
	for _, n := range f.Answered {
		lines = append(lines, fmt.Sprintf("host %s (node %.8s) answers", n.Host, n.ID))
	}
	for _, n := range f.Silent {
		lines = append(lines, fmt.Sprintf("host %s (node %.8s) does not answer", n.Host, n.ID))
	}
	for _, a := range f.AbsentStores {
		lines = append(lines, fmt.Sprintf("store %.8s of host %s is absent", a.Store, a.Host))
	}
	source := map[recovery.Source]string{
		recovery.FromLog: "a master's log", recovery.FromMap: "the stored map", recovery.FromReplicas: "their replicas, because no master's log is left",
	}[f.Source]
	lines = append(lines, fmt.Sprintf("cluster %.8s has %d chains, known from %s", f.dirs.Record.Cluster, len(f.State.Chains), source))
	if f.AssumedTablets {
		lines = append(lines, fmt.Sprintf("it is ASSUMED to have begun with %d tablets; if its first start had another --tablets, give that, or objects will not be found", len(f.Plan.Base.Tablets)-1))
	}
	return append(lines, f.foundKeys())
}

func (f *findings) foundKeys() string {
	switch k, err := keys.ReadNewest(f.dirs.Dirs()); {
	case err != nil:
		return "NO READABLE FILE keys: the start will ask for it; see docs/secrets.md#a-lost-cluster-secret"
	case k.IsLocked():
		return "the admin credentials and the cluster secret are there, sealed: the server needs its KMS root key, as before"
	}
	return "the admin credentials and the cluster secret are there"
}

func (f *findings) steps() (lines []string) {
	if n := len(f.dirs.Lost); n > 0 {
		lines = append(lines, fmt.Sprintf("give up %s for good; a disk that returns is refused, but `catena recover --found` and `catena export` read it", phrase.CountOf(n, "absent store")))
	}
	lines = append(lines, f.goneSteps()...)
	if f.Follows {
		lines = append(lines, "follow the masters, which still work")
	} else {
		lines = append(lines, "start new masters on this host")
	}
	lost := len(f.Effects.Lost)
	if f.State.Feature < chain.FeatureRecovery {
		lost = 0 // they stay down
	}
	lines = append(lines, chainSteps(len(f.Effects.Older), lost)...)
	if n := len(f.Effects.Lowered); n > 0 {
		lines = append(lines, fmt.Sprintf("serve reads and writes with ONLY ONE COPY of %s, until another disk has a second; the factor stays %d", phrase.CountOf(n, "chain"), f.State.Factor))
	}
	return lines
}

// goneSteps describes what happens to absent hosts, which depends on what the feature level can record.
func (f *findings) goneSteps() (lines []string) {
	level := f.State.Feature
	if n := len(f.AbsentNodes); n > 0 {
		then := "a host that returns is refused, but `catena recover --found` and `catena export` read its disks"
		if level < chain.FeatureRecovery && (level < chain.FeatureSecrets || !f.usesTLS) {
			then = fmt.Sprintf("at feature level %d, A HOST THAT RETURNS IS OVERWRITTEN, so keep them switched off", level)
		}
		lines = append(lines, fmt.Sprintf("give up %s for good; %s", phrase.CountOf(n, "absent host"), then))
	}
	if n := len(f.AbsentStores); n > 0 {
		then := "a disk that returns to its host is filled again, and keeps its old replicas for `catena export --given-up` until `catena lost release`"
		if level < chain.FeatureRecovery {
			then = fmt.Sprintf("at feature level %d, such a disk IS OVERWRITTEN if it returns to its host, so keep it unmounted", level)
		}
		lines = append(lines, fmt.Sprintf("give up %s of other hosts; %s", phrase.CountOf(n, "store"), then))
	}
	if f.Plan.Orders.NewCA && level >= chain.FeatureSecrets {
		lines = append(lines, "create a new CA, because this host lacks the key of the old one; earlier join tokens stop working")
	}
	return lines
}

func (f *findings) losses() (lines []string) {
	if f.Follows {
		return nil // the other nodes have everything
	}
	switch {
	case f.isOlderCopy:
		lines = append(lines, f.newestWrite()+"; later writes ARE LOST")
	case f.dirs.IsBehind:
		lines = append(lines, f.newestWrite()+"; later writes ARE LOST: this host has run the server since with other directories, or with a newer state of these; "+
			"if those still work, start them, and give these to `catena recover --found`")
	}
	if n := len(f.Effects.Older); n > 0 {
		lines = append(lines, olderChainsLoss(n))
	}
	if f.dirs.IsBehind || slices.Contains(f.Effects.Older, f.systemChain()) {
		lines = append(lines, status.RevocationWarning)
	}
	lines = append(lines, lostChainLines(f.State, f.Effects.Lost)...)
	if f.MayLackChains {
		lines = append(lines, "perhaps more objects of more than 64 KiB: the absent disks may have had all copies of chains that the others do not know")
	}
	return lines
}

func (f *findings) systemChain() chain.ChainID {
	if len(f.State.Tablets) == 0 {
		return 0
	}
	return f.State.Tablets[0].Chain
}

// lostChainLines has a line for each kind of lost chain.
func lostChainLines(st *state.State, lost []state.LostChain) (lines []string) {
	counts, effects, total := map[chain.Kind]int{}, map[chain.Kind]string{}, map[chain.Kind]int{chain.KindIndex: -1}
	for _, c := range st.Chains {
		if c.Config.Shard.Number == 0 {
			total[c.Config.Kind]++
		}
	}
	for _, l := range lost {
		if l.IsSystem() {
			lines = append(lines, "the system tablet: "+l.Effect())
			continue
		}
		counts[l.Kind]++
		effects[l.Kind] = l.Effect()
	}
	nouns := map[chain.Kind]string{chain.KindIndex: "tablet", chain.KindData: "data chain", chain.KindCoded: "coding group"}
	for _, kind := range []chain.Kind{chain.KindIndex, chain.KindData, chain.KindCoded} {
		if counts[kind] > 0 {
			lines = append(lines, fmt.Sprintf("%d of %s: %s", counts[kind], phrase.CountOf(total[kind], nouns[kind]), effects[kind]))
		}
	}
	return lines
}

// newestWrite describes up to when the directories have data. The times of their files cannot show that, because each start moves them.
func (f *findings) newestWrite() string {
	if f.NewestWrite.IsZero() {
		return "these directories have no write with a time"
	}
	return "the newest replicated write in these directories is from " + f.NewestWrite.UTC().Format(time.RFC3339)
}

// unknown returns the losses that nothing shows or rules out. They need no consent, or every recovery would need it.
func (f *findings) unknown() (lines []string) {
	if f.Follows || f.dirs.IsBehind || len(f.dirs.Lost)+len(f.AbsentNodes)+len(f.AbsentStores) == 0 {
		return nil
	}
	lines = append(lines, f.newestWrite()+"; later writes that only the absent disks or hosts accepted ARE LOST, so compare that with the time of the failure")
	if f.dirs.LacksWitness {
		lines = append(lines, "this command CANNOT TELL whether these directories are the newest, because it has not found the server's witness: "+
			"if the server's state directory still exists, name it with --state-dir; otherwise a start with it checks that, and is refused if they are stale")
	}
	if c := f.State.Coding; f.Source == recovery.FromReplicas && c.IsEnabled() {
		lines = append(lines, fmt.Sprintf("the settings of erasure coding were in the masters' log, so new objects get copies, and coded ones report the class STANDARD_IA; "+
			"to code them again, run `catena coding enable %s --default --min-size 256KiB` once the disks are replaced", c.Code))
	}
	return lines
}

func (f *findings) next() []string {
	lines := []string{"start the server as usual; `catena status` shows the progress"}
	for _, dir := range f.newStores {
		lines = append(lines, "give that start --new-store "+phrase.ShellQuote(dir))
	}
	lines = append(lines, f.salvageAdvice()...)
	switch hasLost := len(f.Effects.Lost) > 0; {
	case hasLost && f.State.Feature < chain.FeatureRecovery:
		lines = append(lines, fmt.Sprintf("the lost chains stay down at feature level %d: run `%s`, and then `catena recover` while the server runs", f.State.Feature, f.upgradeCommand()))
	case hasLost || len(f.Effects.Older) > 0:
		lines = append(lines, lostAdvice)
	}
	if f.Plan.Orders.NewCA && f.State.Feature < chain.FeatureSecrets {
		lines = append(lines, fmt.Sprintf("if no host has the CA key, none can join: run `%s`, and then `catena secrets replace ca`", f.upgradeCommand()))
	}
	if len(f.dirs.Lost) > 0 {
		lines = append(lines, "mount an empty disk at the path of each absent store, or run `catena store replace STORE DIR`: it is filled from the others")
	}
	if len(f.AbsentNodes) > 0 {
		lines = append(lines, "join new hosts with empty directories and `catena token create`: they are filled from the others")
	}
	return lines
}

func (f *findings) upgradeCommand() string {
	command := "catena upgrade"
	for _, n := range f.AbsentNodes {
		command += fmt.Sprintf(" --without %.8s", n.ID)
	}
	return command
}

func (f *findings) salvageAdvice() []string {
	if len(f.Effects.Salvaged) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("only salvaged copies are left of %s; to start these, repeat this command while the server runs, but keep clients away: see docs/reference/recovery.md#salvage-a-store", phrase.CountOf(len(f.Effects.Salvaged), "chain"))}
}
