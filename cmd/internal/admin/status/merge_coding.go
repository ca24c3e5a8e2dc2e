package status

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/admin/redundancy"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
)

// CodedConflict returns a warning if the code of --coded is not the cluster's default, or "".
func CodedConflict(flag chain.Code, has chain.Coding) string {
	if flag.IsZero() || has.IsDefault && has.Code == flag {
		return ""
	}
	current := "replication"
	if has.IsDefault {
		current = "the code " + has.Code.String()
	}
	return fmt.Sprintf("--coded %[1]s has no effect, because the cluster exists and its default is %[2]s; "+
		"remove the setting, or run `catena coding enable %[1]s --default`", flag, current)
}

// codedConflicts returns a warning for each node whose --coded has no effect.
func codedConflicts(st *master.Status, views *ClusterView) (out []string) {
	if st.Factor == 0 { // the settings are unknown
		return nil
	}
	for id, v := range views.Nodes {
		why := CodedConflict(v.Coded, CodingSettings(st))
		if n := findNode(st, id); n != nil && why != "" {
			why = fmt.Sprintf("on host %s, %s", n.Host, why)
		}
		if why != "" {
			out = append(out, why)
		}
	}
	slices.Sort(out)
	return out
}

// CodingSettings returns the cluster's settings. They are zero if no code is enabled.
func CodingSettings(st *master.Status) chain.Coding {
	if st.Coding == nil {
		return chain.Coding{}
	}
	return st.Coding.Settings
}

// CodingEffects describes a change of the settings.
func CodingEffects(c state.CodingChange) (out []string) {
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	if c.From.Has(c.Code) {
		add("The code %s is already enabled.", c.Code)
	} else {
		add("With the code %s, a file is spread over %d disks, and takes %.3g times its size.", c.Code, c.Code.Width(), float64(c.Code.Width())/float64(c.Code.K))
	}
	add("In the cluster, %s.", ClassText(c.To.Code, c.To.IsDefault, c.To.MinCoded))
	if c.From.IsEnabled() && c.To.MinCoded.Bytes() < c.From.MinCoded.Bytes() {
		add("Existing files below %s keep their copies until `catena coding convert`.", phrase.FormatSize(c.From.MinCoded.Bytes()))
	}
	if why := c.Weakening(); why != "" {
		add("Warning: %s.", why)
	}
	if c.Grow > 0 {
		add("The index gets %d copies, so that writes continue after the loss of %s.", c.TabletFactor, phrase.CountOf(int(c.To.Parity()), "disk"))
	}
	if lacksVoters(c.To, c.Voters, c.Seats) {
		add("Warning: %s.", voterShortage(c.Voters, c.Seats))
	}
	for _, d := range c.Crowded {
		add("Warning: %s.", crowdedText(d))
	}
	return out
}

// lacksVoters reports whether the roles of the nodes allow fewer voters than the codes need. The code 2+2 is meant for four
// stores, which have no room for five voters.
func lacksVoters(settings chain.Coding, needed, have int) bool {
	isForFourStores := settings.Width() == 4 && settings.Parity() == 2
	return have < needed && !isForFourStores
}

func voterShortage(needed, have int) string {
	return fmt.Sprintf("the masters need %d voters to survive the loss of %s, but can have only %d; "+
		"add %d more: join new hosts with the role master, or add disks to hosts that have both the roles master and objectd",
		needed, phrase.CountOf(needed/2, "disk"), have, needed-have)
}

func crowdedText(d state.CrowdedDomain) string {
	return fmt.Sprintf("%s, so its loss makes them unreadable; add disks elsewhere", d)
}

// codingOf returns the status of erasure coding, or nil if no code is enabled.
func codingOf(st *master.Status, lacking redundancy.Lacking) *adminapi.Coding {
	c := st.Coding
	if c == nil {
		return nil
	}
	out := &adminapi.Coding{
		Code: c.Settings.Code, Codes: c.Settings.Codes, IsDefault: c.Settings.IsDefault, TabletFactor: int(c.TabletFactor), Groups: len(c.Groups),
		ChunksBelow: lacking.Chunks, BytesBelow: lacking.Bytes, Uncounted: lacking.Uncounted,
	}
	out.MinSize = c.Settings.MinCoded.Bytes()
	out.Margin = int(chain.Coding{Codes: c.Settings.Codes}.Parity()) // a code that is being left still has files
	out.Unwritable, out.Margins = c.Settings.InUse(), codeMargins(c)
	for _, g := range c.Groups {
		out.Margin, out.Rebuilding = min(out.Margin, g.Margin()), out.Rebuilding+len(g.Rebuilding)
		if g.IsComplete() {
			out.Unwritable = slices.DeleteFunc(out.Unwritable, func(code chain.Code) bool { return code == g.Code })
		} else {
			out.Degraded++
		}
		if g.Margin() < 0 {
			out.Unreadable++
		}
		if loss := st.Losses.Of(g.ID); g.Margin() < 0 && loss != nil && len(loss.Positions) > 0 {
			out.GivenUp++
		}
	}
	if lacksVoters(c.Settings, c.Voters, st.VotersWanted) {
		out.Warnings = append(out.Warnings, voterShortage(c.Voters, st.VotersWanted))
	}
	for _, d := range crowdedDomains(st) {
		out.Warnings = append(out.Warnings, crowdedText(d))
	}
	return out
}

// codeMargins returns the least margin among the groups of each code.
func codeMargins(c *master.CodingStatus) map[string]int {
	margins := map[string]int{}
	for _, code := range c.Settings.Codes {
		margins[code.String()] = int(code.M)
	}
	for _, g := range c.Groups {
		margins[g.Code.String()] = min(margins[g.Code.String()], g.Margin())
	}
	return margins
}

// crowdedDomains returns the domains whose loss makes coded objects unreadable. A single server has one host, even if an absent
// disk still has its earlier name. A code that is being left needs no better places.
func crowdedDomains(st *master.Status) []state.CrowdedDomain {
	return filter(st.Coding.Crowded, func(d state.CrowdedDomain) bool {
		return (!d.IsHost() || len(st.Nodes) > 1) && !st.Coding.Settings.IsLeaving(d.Code)
	})
}
