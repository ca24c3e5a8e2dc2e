package chaintest

import (
	"errors"
	"fmt"
	"strings"

	"catena/chain"
	"catena/chain/index"
)

// This file checks the explorer's steps with the invariants of index_check.go.

// effect checks an effect of a step.
func (t *turn) effect(n *xnode, effect index.Effect) {
	switch e := effect.(type) {
	case index.Apply:
		t.rule(func(c *indexChain) { c.onApply(&n.indexProc, e) })
	case index.Reply:
		t.reply(n, e)
	case index.Serve:
		t.rule(func(c *indexChain) { c.checkServe(&n.indexProc, e) })
	case index.Report:
		t.report(e.Report)
	case index.Stop:
		t.fail(fmt.Errorf("%s stops: %s", letter(n.at), e.Reason))
	}
}

// rule runs a check on the bench's cluster with the current knowledge, and stores what the check
// has learned.
func (t *turn) rule(check func(c *indexChain)) {
	k := t.mutableKnown()
	c := t.bench
	c.checks = checker{committed: k.committed, floor: []uint64{k.floor}, applied: map[uint64]Real{}, tails: k.tails}
	check(c)
	k.committed, k.floor = c.checks.committed, c.checks.floor[0]
	t.fail(c.w.fault)
}

// reply handles a reply. The client receives it immediately.
func (t *turn) reply(n *xnode, e index.Reply) {
	if e.ID == rangeRequest {
		return
	}
	i := e.ID - 1
	k := t.mutableKnown()
	if k.calls[i].ended || !k.calls[i].begun {
		t.fail(fmt.Errorf("%s answers request %d twice, or without having received it", letter(n.at), e.ID))
		return
	}
	floor := k.calls[i].floor
	k.calls[i] = called{begun: true, ended: true}
	if e.Err != nil {
		var refusal *chain.Refusal
		if !errors.As(e.Err, &refusal) {
			t.fail(fmt.Errorf("%s returns an unexpected error: %w", letter(n.at), e.Err))
		}
		return
	}
	call := &call{cmd: t.x.command(uint8(i)), floor: floor, out: e.Answer.(answer), done: true}
	if call.out.refused || call.cmd.kind == opSetBucket || call.cmd.kind == opEmpty {
		return
	}
	t.rule(func(c *indexChain) {
		c.checkReply(&n.indexProc, call, call.out)
		c.checkAnswer(call)
	})
}

// report handles a report. The master receives it immediately and may act on it later.
func (t *turn) report(rep chain.Report) {
	switch rep.Kind {
	case chain.ReportDiverged, chain.ReportClockSkew:
		t.fail(fmt.Errorf("%s reports %s: %s", letter(letterOf(rep.From)), letter(letterOf(rep.Replica)), rep.Detail))
	case chain.ReportInSync:
		if rep.Epoch == t.bench.master.Config.Epoch {
			t.w.reports |= 1 << letterOf(rep.Replica)
		}
	case chain.ReportSettled:
		if t.bench.master.servedIn(rep.Epoch, rep.Replica) {
			t.w.reports |= 1 << (maxReplicas + letterOf(rep.Replica))
		}
	}
}

// verify checks the state after an action: what each replica and the recoverable set must have, and
// the reads of every tail that may serve them.
func (t *turn) verify() {
	c, k, x := t.bench, t.k, t.x
	c.checks = checker{committed: k.committed, floor: []uint64{k.floor}}
	c.checkRecoverable()
	for i := range x.scope.Replicas {
		if n := x.nodes[t.w.nodes[i]]; t.stepped&(1<<i) != 0 {
			c.check(&n.indexProc)
		}
	}
	t.fail(c.w.fault)
	// The first round of reads determines what clients may know. The second checks that no replica
	// returns older data.
	now := clockAt(t.w.now).Mono
	known := k.floor
	for range 2 {
		for i := range x.scope.Replicas {
			n := x.nodes[t.w.nodes[i]]
			if n.serve.Until <= now || n.read.refused {
				continue
			}
			if t.w.split.phase >= phasePublished {
				c.w.Fail("%s serves a key that the child may have changed", n.id)
			}
			c.checkRead(&n.indexProc, &call{cmd: command{kind: opRead}, floor: known}, n.read)
			known = max(known, n.read.seq)
		}
	}
	t.fail(c.w.fault)
	if known > k.floor {
		t.mutableKnown().floor = known
	}
}

// readable returns the violation with letters for replica ids and without the bench's time.
func readable(err error) error {
	s := strings.TrimPrefix(err.Error(), "at "+Real(0).String()+": ")
	for i := range maxReplicas {
		s = strings.ReplaceAll(s, letterID(i).String(), letter(i))
	}
	return errors.New(s)
}

// describeStep adds a description of a replica's step to the story.
func (x *explorer) describeStep(at int, st *xstep) {
	say := func(format string, args ...any) {
		x.stepLines = append(x.stepLines, letter(at)+" "+fmt.Sprintf(format, args...))
	}
	for _, e := range st.seen {
		switch e := e.(type) {
		case index.Apply:
			say("applies entry %s/%d", e.Entry.Epoch, e.Entry.Seq)
		case index.Reply:
			if e.ID == rangeRequest {
				continue
			}
			if e.Err != nil {
				say("refuses command %d: %v", e.ID, e.Err)
			} else {
				say("answers command %d: %+v", e.ID, e.Answer)
			}
		case index.Serve:
			say("%s in epoch %s", map[bool]string{true: "answers no reads", false: "answers reads"}[e.Until == 0], e.Epoch)
		case index.Report:
			say("reports %s %s", letter(letterOf(e.Report.Replica)), reportNames[e.Report.Kind])
		case index.Stop:
			say("stops: %s", e.Reason)
		}
	}
	for _, id := range st.sent {
		m := x.msgs[id]
		say("sends %s: %s", letter(m.to), x.words(m.env.Msg))
	}
}

// words describes a message.
func (x *explorer) words(msg any) string {
	switch m := msg.(type) {
	case *index.Hello:
		return fmt.Sprintf("Hello in epoch %s, stream %x", m.Config.Epoch, m.Stream)
	case *index.Append:
		var es []string
		for _, e := range m.Entries {
			es = append(es, fmt.Sprintf("%s/%d", e.Epoch, e.Seq))
		}
		return fmt.Sprintf("Append of epoch %s [%s], durable %d, stream %x", m.Epoch, strings.Join(es, " "), m.Durable, m.Stream)
	case *index.Ack:
		return fmt.Sprintf("Ack in epoch %s, received %d, durable %d, committed %d", m.Epoch, m.Received, m.Durable, m.Committed)
	case *index.Welcome:
		last := m.Marks[len(m.Marks)-1]
		return fmt.Sprintf("Welcome in epoch %s, log ends at %s/%d, stream %x", m.Channel.Epoch, last.Epoch, last.Seq, m.Stream)
	case index.Message:
		return fmt.Sprintf("%s in epoch %s", strings.TrimPrefix(fmt.Sprintf("%T", msg), "*index."), m.MsgEpoch())
	}
	return fmt.Sprintf("%T", msg)
}

// describe describes an action in words.
func (x *explorer) describe(w *world, a action) string {
	who := letter(int(a.a))
	arrow := func(f inFlight) string {
		m := x.msgs[f.msg()]
		return fmt.Sprintf("%s -> %s: %s", letter(m.from), letter(m.to), x.words(m.env.Msg))
	}
	switch a.kind {
	case actDeliver:
		if a.a == astray {
			return "delayed or duplicated: " + arrow(w.flight[a.b])
		}
		return arrow(w.flight[a.b])
	case actStray:
		return "lost or delayed: " + arrow(w.flight[a.b])
	case actRepeat:
		return "duplicated: " + arrow(w.flight[a.b])
	case actSync:
		return who + "'s disk finishes its writes"
	case actCrash:
		if a.b == 1 {
			return who + " restarts; its writes in flight are on disk"
		}
		return who + " restarts; its writes in flight are lost"
	case actPropose:
		c := x.command(w.issued)
		return fmt.Sprintf("client: %s %d at %s", c.kind, c.value, who)
	case actLearn:
		return fmt.Sprintf("%s learns epoch %s", who, x.masters[w.master].History[a.b].Epoch)
	case actPage:
		return who + " delivers a page that it has read"
	case actDrain:
		return who + " is asked to hand back its lease"
	case actSetRange, actChild, actTrim, actPublish, actStarted:
		return describeSplit(a)
	case actPass:
		return fmt.Sprintf("%d %% of a lease pass, and all replicas tick", int(a.b)*5)
	}
	what := map[actKind]string{actRemove: "removes", actJoin: "adds as joiner", actPromote: "promotes", actSettle: "settles", actRestart: "restarts the chain from", actRotate: "makes the head of"}
	return "the master " + what[a.kind] + " " + who
}
