package objectd

import (
	"time"

	"catena/chain/tablet"
)

// commands holds the commands that a head has proposed and not answered yet. It measures how long each waits for the
// head's own disk, and how long for the other replicas after that.
type commands struct {
	byID   map[uint64]*command
	lastID uint64
	// unsynced has the commands whose entries are not durable here yet, oldest first.
	unsynced []*command
}

type command struct {
	reply chan<- indexReply
	// token is that of its entry, or 0 if it has none. synced is zero until the entry is durable here.
	token            uint64
	proposed, synced time.Time
}

// add adds a command and returns its id.
func (cs *commands) add(reply chan<- indexReply) uint64 {
	if cs.byID == nil {
		cs.byID = map[uint64]*command{}
	}
	cs.lastID++
	cs.byID[cs.lastID] = &command{reply: reply, proposed: time.Now()}
	return cs.lastID
}

// persisting records that an entry is being written. A head creates the entry of a command when it is proposed.
func (cs *commands) persisting(token uint64) {
	if c := cs.byID[cs.lastID]; c != nil && c.token == 0 {
		c.token = token
		cs.unsynced = append(cs.unsynced, c)
	}
}

// durable records that everything up to a token is durable.
func (cs *commands) durable(token uint64) {
	for len(cs.unsynced) > 0 && cs.unsynced[0].token <= token {
		cs.unsynced[0].synced = time.Now()
		cs.unsynced[0], cs.unsynced = nil, cs.unsynced[1:]
	}
}

// answer answers a command, unless that has happened already.
func (cs *commands) answer(id uint64, a tablet.Answer, err error) {
	c := cs.byID[id]
	if c == nil {
		return
	}
	delete(cs.byID, id)
	if !c.synced.IsZero() {
		a.Sync, a.Hops = int64(c.synced.Sub(c.proposed)), int64(time.Since(c.synced))
	}
	c.reply <- indexReply{a, err}
}

// failAll answers all commands with an error.
func (cs *commands) failAll(why error) {
	for id := range cs.byID {
		cs.answer(id, tablet.Answer{}, why)
	}
	cs.unsynced = nil
}
