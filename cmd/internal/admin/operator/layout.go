package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file compares the present layout with the best one, and begins the move.

func init() { bind(adminapi.OpLayout, (*Operator).Layout) }

// layoutMove is the plan for a request.
type layoutMove struct {
	in adminapi.LayoutRequest
	st adminapi.Status
	// from and to are the forecasts without and with the command.
	from, to state.LayoutForecast
	command  state.SetLayout
	buckets  bucketSurvey
	// disks is the number of disks that stay.
	disks int
	// isNeeded is set if there is work to begin.
	isNeeded bool
}

// Layout handles adminapi.OpLayout.
func (o *Operator) Layout(ctx context.Context, in adminapi.LayoutRequest) (adminapi.Layout, error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return adminapi.Layout{}, err
	}
	m, advice, err := o.planMove(ctx, srv, in)
	if err != nil {
		return adminapi.Layout{}, err
	}
	out := adminapi.Layout{LayoutAdvice: status.LayoutAdviceOf(m.st, advice), Moves: m.isNeeded, Pending: status.MoveLeft(m.st)}
	out.Waits = status.MoveWaits(m.st)
	proposal := state.Proposal{Layout: &m.command, AcceptDataLoss: in.AcceptDataLoss, AcceptHostRisk: in.AcceptHostRisk}
	err = m.check()
	if err == nil && m.isNeeded {
		var f state.Forecast
		f, err = srv.Operator.Propose(ctx, proposal, true)
		out.Effects, err = m.effects(srv, f), operatorError(err)
	}
	if refusal, ok := errors.AsType[*adminapi.Refusal](err); ok && !in.Apply {
		out.Effects, out.Refusal = nil, refusal.Reason
		return out, nil
	}
	if err != nil || !in.Apply {
		return out, err
	}
	if m.isNeeded {
		if _, err := srv.Operator.Propose(ctx, proposal, false); err != nil {
			return out, operatorError(err)
		}
		listener.CallOf(ctx).Warn("layout changed", "from", m.from.Layout.String(), "to", m.to.Layout.String(), "without", in.Without)
		out.Changed = true
	}
	return out, srv.adaptBuckets(ctx, m)
}

// planMove asks the masters for the best layout.
func (o *Operator) planMove(ctx context.Context, srv *Server, in adminapi.LayoutRequest) (m *layoutMove, advice state.LayoutAdvice, err error) {
	m = &layoutMove{in: in}
	if m.st, err = o.Status(ctx); err != nil {
		return nil, advice, err
	}
	if m.buckets, err = srv.surveyBuckets(ctx); err != nil {
		return nil, advice, bucketError(err)
	}
	if err := m.chooseDisks(); err != nil {
		return nil, advice, err
	}
	m.command.Keep = m.buckets.ownCodes(srv.Coding(), m.disks)
	advice, err = srv.Operator.Layouts(ctx, state.LayoutQuery{Survive: in.Survive, Without: m.command.Remove, Keep: m.command.Keep})
	if err != nil {
		return nil, advice, operatorError(err)
	}
	if len(in.Without) == 0 && in.Survive == nil { // the operator has asked for nothing but the best layout
		advice = status.AllowForConversion(m.st, advice)
	}
	m.from, m.to = advice.Present, advice.Best
	m.isNeeded = advice.IsBetter || len(m.command.Remove) > 0 || in.Survive != nil && *in.Survive != m.from.Layout.DisksSurvived()
	if !m.isNeeded {
		m.to = m.from
		m.isNeeded = m.buckets.hasLargeCopies(m.to.Layout.Code, srv.Coding().MinCoded)
	}
	m.command.Layout = m.to.Layout
	return m, advice, nil
}

// chooseDisks sets the disks to remove, and counts those that stay. It skips those that an earlier request has removed.
func (m *layoutMove) chooseDisks() error {
	ids, err := m.in.Stores()
	for _, id := range ids {
		i := slices.IndexFunc(m.st.Stores, func(s adminapi.Store) bool { return s.ID == id.String() })
		if i < 0 || !m.st.Stores[i].Removed {
			m.command.Remove = append(m.command.Remove, id)
		}
	}
	for _, s := range status.StoresInUse(m.st.Stores) {
		if s.Intent == "" && !slices.Contains(m.in.Without, s.ID) {
			m.disks++
		}
	}
	if err == nil && m.disks == 0 {
		return &adminapi.Refusal{Reason: "no disk would remain"}
	}
	return err
}

// check returns a refusal if the move cannot end, or lacks the operator's consent. The masters check the risks of a removal.
func (m *layoutMove) check() error {
	refuse := func(format string, args ...any) error { return &adminapi.Refusal{Reason: fmt.Sprintf(format, args...)} }
	had, gets := m.from.Layout.DisksSurvived(), min(m.to.Layout.DisksSurvived(), m.disks-1)
	if m.to.Obstacle == nil && m.to.Survives.Disks < m.from.Survives.Disks { // directories share a disk, or the layout is weaker
		had, gets = m.from.Survives.Disks, m.to.Survives.Disks
	}
	wanted := *cmp.Or(m.in.Survive, &had)
	switch {
	case !m.isNeeded:
		return nil
	case gets < wanted:
		return refuse("with %s, the files cannot survive %s. Add a disk, or accept that they survive %s:\n  %s",
			phrase.CountOf(m.disks, "disk"), lossText(wanted), lossText(gets), m.commandFor(gets))
	case m.st.Feature < chain.FeatureLayouts:
		return refuse("%v", state.ErrNeedsUpgrade)
	case m.to.Obstacle != nil && (m.to.Layout != m.from.Layout || !isNoWorse(m.from, m.to)):
		return cannotEnd(*status.ForecastOf(m.st, m.to).Obstacle)
	case m.from.Survives.Host && !m.to.Survives.Host && !m.in.AcceptHostRisk:
		return refuse("with %s on these disks, the files would no longer survive the loss of a host; add a host, or confirm with --accept-host-risk", m.to.Layout)
	case m.in.AcceptDataLoss:
		return nil
	}
	return checkLowerFactor(m.st, int(m.from.Layout.Factor), int(m.to.Layout.Factor))
}

func lossText(disks int) string { return status.SurvivalText(adminapi.Survival{Disks: disks}) }

// commandFor returns the command line of the request with another protection.
func (m *layoutMove) commandFor(survive int) string {
	line := fmt.Sprint("catena layout apply --survive ", survive, withoutFlags(m.st, m.in.Without))
	if survive == 0 {
		line += " --i-accept-data-loss"
	}
	return line
}

// withoutFlags returns the flags of `catena layout` that name some stores.
func withoutFlags(st adminapi.Status, ids []string) (flags string) {
	for _, s := range st.Stores {
		if slices.Contains(ids, s.ID) {
			flags += " --without " + phrase.ShellQuote(status.DiskArgument(st, s))
		}
	}
	return flags
}

// effects describes what the move does and costs. f is the masters' plan for it.
func (m *layoutMove) effects(srv *Server, f state.Forecast) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	from, to, cluster := m.from.Layout, m.to.Layout, srv.Coding()
	if from.Factor != to.Factor && !to.Code.IsZero() {
		add("Small files and the index get %d copies instead of %d.", to.Factor, from.Factor)
	}
	if f.Bytes > 0 {
		add("About %s are copied between the disks.", phrase.FormatSize(f.Bytes))
	}
	left := m.leftCodes(cluster)
	for _, code := range left {
		add("No file will keep the code %s.", code)
	}
	if len(left) > 0 || from.Code != to.Code || m.buckets.hasLargeCopies(to.Code, cluster.MinCoded) {
		cluster.IsStandard = cluster.IsStandard || !cluster.IsEnabled()
		cluster.Code, cluster.IsDefault = to.Code, !to.Code.IsZero()
		lines = append(lines, m.buckets.conversionEffects(m.st, cluster, m.command.Keep, int64(srv.Config.ConversionRate))...)
	}
	if names := m.losingBuckets(); len(names) > 0 {
		add("These buckets lose their own code, for which too few disks remain: %s.", phrase.ShortList(names))
	}
	lines = append(lines, m.removalEffects()...)
	if f.Paused {
		add("Moves are stopped, so the work waits for `catena plan resume`.")
	}
	return lines
}

// removalEffects describes what happens to the disks that the move does without.
func (m *layoutMove) removalEffects() (lines []string) {
	for _, s := range m.st.Stores {
		switch disk := "Disk " + status.DiskArgument(m.st, s); {
		case !slices.Contains(m.in.Without, s.ID) || s.Removed:
		case s.Serves():
			lines = append(lines, disk+" is emptied and removed, and its files are deleted. Leave it in place until then. "+
				"To keep it after all, run `catena store drain --cancel` for it, and then `catena layout`.")
		default:
			lines = append(lines, disk+" does not work. It is removed once its files are restored on the others. Keep it until then.")
		}
	}
	return lines
}

// leftCodes returns the codes in use that the move leaves.
func (m *layoutMove) leftCodes(cluster chain.Coding) []chain.Code {
	return slices.DeleteFunc(cluster.InUse(), func(code chain.Code) bool { return code == m.to.Layout.Code || slices.Contains(m.command.Keep, code) })
}

// losingBuckets returns the buckets whose own code the cluster leaves, or has left.
func (m *layoutMove) losingBuckets() (names []string) {
	for _, b := range m.buckets {
		if own := b.settings.Code; !own.IsZero() && own != m.to.Layout.Code && !slices.Contains(m.command.Keep, own) {
			names = append(names, b.name)
		}
	}
	return names
}

// adaptBuckets follows the masters' command. A repeated request completes it.
func (srv *Server) adaptBuckets(ctx context.Context, m *layoutMove) error {
	code := m.to.Layout.Code
	if m.isNeeded {
		srv.awaitMap(ctx, featureWait, func(now *chain.Map) bool {
			return len(m.leftCodes(now.Coding)) == 0 && (code.IsZero() || now.Coding.IsDefault && now.Coding.Code == code)
		})
	}
	err := srv.dropOwnCodes(ctx, m.losingBuckets())
	if err == nil && (code != m.from.Layout.Code || m.buckets.hasLargeCopies(code, srv.Coding().MinCoded)) {
		err = srv.startMarking(ctx, code)
	}
	if err != nil {
		return bucketError(fmt.Errorf("the move has begun, but not in all buckets; repeat the command: %w", err))
	}
	return nil
}
