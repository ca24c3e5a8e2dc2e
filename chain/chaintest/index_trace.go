package chaintest

import (
	"fmt"

	"catena/chain/index"
)

// trace adds a step to the trace.
func (c *indexChain) trace(p *indexProc, what string, effects int) {
	st := p.r.Status()
	c.w.Trace.Note(uint64(c.w.Now()), uint64(p.n.id), p.id.Incarnation, uint64(len(what)), uint64(effects),
		st.Last.Seq, st.Last.Digest, st.Durable, st.Applied.Seq, st.Config.Epoch.N)
	if c.w.Trace.Verbose() && what != "tick" && what != "deliver" && effects > 0 {
		c.w.Trace.Logf("%s %s %s: last %d durable %d applied %d", c.w.Now(), p, what, st.Last.Seq, st.Durable, st.Applied.Seq)
	}
}

// describe returns a one-line description of a message.
func describe(msg any) string {
	switch m := msg.(type) {
	case *index.Hello:
		return fmt.Sprintf("Hello{%s stream %x}", m.Config.Epoch, m.Stream)
	case *index.Welcome:
		return fmt.Sprintf("Welcome{%s %x/%x end %+v holding %d}", m.Epoch, m.Stream, m.Accept, m.Marks[len(m.Marks)-1], m.Holding)
	case *index.Append:
		var seqs []string
		for _, e := range m.Entries {
			seqs = append(seqs, fmt.Sprintf("%s/%d", e.Epoch, e.Seq))
		}
		return fmt.Sprintf("Append{%s %x %v durable %d committed %d probe %x poll %v sent %d}", m.Epoch, m.Stream, seqs, m.Durable, m.Committed, m.Probe, m.Poll, m.Sent)
	case *index.Ack:
		return fmt.Sprintf("Ack{%s %x received %d durable %d committed %d confirmed %x gap %v has base %v complete %v}", m.Epoch, m.Stream, m.Received, m.Durable, m.Committed, m.Confirmed, m.Gap, m.HasBase, m.Complete)
	case *index.ConfigUpdate:
		return fmt.Sprintf("ConfigUpdate{%s}", m.Config.Epoch)
	case *index.PageReply:
		return fmt.Sprintf("PageReply{%q first %v at %d upper %d, %d rows, next %q, poll %v}", m.From, m.First, m.At.Seq, m.Upper, len(m.Page.Rows), m.Page.Next, m.Poll)
	}
	return fmt.Sprintf("%T%+v", msg, msg)
}

// traceEffect adds an effect to the trace.
func (c *indexChain) traceEffect(p *indexProc, effect index.Effect) {
	switch e := effect.(type) {
	case index.Send:
		c.w.Trace.Logf("%s %s -> %s %s", c.w.Now(), p, e.Env.To, describe(e.Env.Msg))
	case index.PersistEntry:
		c.w.Trace.Logf("%s %s persist entry %s/%d", c.w.Now(), p, e.Entry.Epoch, e.Entry.Seq)
	case index.PersistState:
		s := e.State
		c.w.Trace.Logf("%s %s persist state epoch %s waited %s path %v installing %v at %d max %d boot %d", c.w.Now(), p, s.Config.Epoch, s.WaitedOut, s.CommitPath, s.Installing, s.SnapshotAt.Seq, s.SnapshotMax, s.Boot)
	case index.Apply:
		c.w.Trace.Logf("%s %s apply %s/%d", c.w.Now(), p, e.Entry.Epoch, e.Entry.Seq)
	default:
		c.w.Trace.Logf("%s %s %T%+v", c.w.Now(), p, e, e)
	}
}
