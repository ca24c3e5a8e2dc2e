package objectd

import (
	"context"
	"errors"
	"slices"
	"time"

	"catena/chain"
)

// An audit needs an answer from every member, even from one that is not a neighbour. The chain works without a
// connection to that member, so its protocol reports nothing. If the members just withheld their epoch, the masters would
// move no replica of any chain, and could not say why. So after silenceTimeout the members name the silent one, and
// report that they may lack chunks. That holds up only this chain.

const (
	// silenceTimeout is how long an audit waits for a member before it reports it. It is longer than a failover takes.
	silenceTimeout = 30 * time.Second
	// complainEvery is the interval of the reports. The masters forget one that is not repeated.
	complainEvery = time.Second
)

// silenceWatch reports a member that does not answer an audit.
type silenceWatch struct {
	*auditor
	// member has not answered in epoch since the given time. It is zero if all members have.
	member chain.ReplicaID
	epoch  chain.Epoch
	since  time.Time
	// stopReports is nil until the member is reported.
	stopReports context.CancelFunc
}

// observe records the result of a request to all members.
func (w *silenceWatch) observe(c *chain.Config, err error) {
	failed, ok := errors.AsType[*memberError](err)
	switch {
	case !ok:
		w.end()
	case failed.member != w.member || c.Epoch != w.epoch:
		w.end()
		w.member, w.epoch, w.since = failed.member, c.Epoch, time.Now()
	case w.stopReports == nil && time.Since(w.since) >= silenceTimeout:
		w.cfg.Logger.Warn("cannot audit a chain, because a member does not answer; check the network between their hosts",
			"chain", w.chain, "member", w.member.String(), "err", failed.err)
		w.lacksChunks.Store(true)
		w.report(c)
		w.startReports(c)
	}
}

// startReports repeats a report about the member until end is called. It leaves a neighbour to the chain's protocol,
// because such a report evicts a replica, and the neighbour may only be slow.
func (w *silenceWatch) startReports(c *chain.Config) {
	ctx, cancel := context.WithCancel(context.Background())
	w.stopReports = cancel
	a := w.auditor // end overwrites w
	i := slices.IndexFunc(c.Serving, func(r chain.ReplicaID) bool { return a.disks()[r.Store] != nil })
	if i < 0 || c.Pred(c.Serving[i]) == w.member || c.Pred(w.member) == c.Serving[i] {
		return
	}
	r := chain.Report{
		Kind: chain.ReportUnreachable, Chain: w.chain, Epoch: c.Epoch, From: c.Serving[i], Replica: w.member, Detail: "no answer to the audit",
	}
	a.auditing.Go(func() {
		for ok := true; ok && ctx.Err() == nil; ok = a.pause(complainEvery) {
			a.cfg.Master.Report(r)
		}
	})
}

func (w *silenceWatch) end() {
	if w.stopReports != nil {
		w.stopReports()
	}
	*w = silenceWatch{auditor: w.auditor}
}
