package objectd

import (
	"time"

	"catena/chain/tablet"
)

// pendingCommands holds the commands that a head has proposed and not answered yet. It measures how long each waits for the
// head's own disk, and how long for the other replicas after that.
type pendingCommands struct {
	byID   map[uint64]*command
	lastID uint64
	// unsynced has the commands whose entries are not durable here yet, oldest first.
	unsynced []*command
}

type command struct {
	reply chan<- indexReply
	// token identifies its log entry, and is 0 without one. synced is zero until the entry is durable here.
	token            uint64
	proposed, synced time.Time
}

// add adds a command and returns its id.
func (cs *pendingCommands) add(reply chan<- indexReply) uint64 {
	if cs.byID == nil {
		cs.byID = map[uint64]*command{}
	}
	cs.lastID++
	cs.byID[cs.lastID] = &command{reply: reply, proposed: time.Now()}
	return cs.lastID
}

// assignToken assigns the token of an entry to the newest command. A head creates the entry in the step that proposes it.
func (cs *pendingCommands) assignToken(token uint64) {
	if c := cs.byID[cs.lastID]; c != nil && c.token == 0 {
		c.token = token
		cs.unsynced = append(cs.unsynced, c)
	}
}

// markDurable records that everything up to a token is durable.
func (cs *pendingCommands) markDurable(token uint64) {
	for len(cs.unsynced) > 0 && cs.unsynced[0].token <= token {
		cs.unsynced[0].synced = time.Now()
		cs.unsynced[0], cs.unsynced = nil, cs.unsynced[1:]
	}
}

// answer answers a command, unless that has happened already.
func (cs *pendingCommands) answer(id uint64, a tablet.Answer, err error) {
	c := cs.byID[id]
	if c == nil {
		return
	}
	delete(cs.byID, id)
	if !c.synced.IsZero() {
		a.SyncNanos, a.HopsNanos = int64(c.synced.Sub(c.proposed)), int64(time.Since(c.synced))
	}
	c.reply <- indexReply{a, err}
}

// failAll answers all commands with an error.
func (cs *pendingCommands) failAll(why error) {
	for id := range cs.byID {
		cs.answer(id, tablet.Answer{}, why)
	}
	cs.unsynced = nil
}
