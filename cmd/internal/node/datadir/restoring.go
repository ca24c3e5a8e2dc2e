package datadir

import (
	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// This file supports `catena recover --backup`.

// Peek returns the newest formed record in some DIRs, and false if there is none. It neither locks nor changes them.
func Peek(dirs []string) (Record, bool) {
	var found []DirState
	for _, path := range dirs {
		found = append(found, DirState{Path: path}.readIdentity(dirfile.OS{}))
	}
	record, _ := newest(byState(found, Identified))
	return record, record.Formed
}

// voteWithPresent makes the DIRs in use the voters. The missing ones may have a newer record, which is then given up.
func (p *Plan) voteWithPresent() {
	var voters []chain.StoreID
	for _, u := range p.Use[:min(len(p.Use), MaxVoters)] {
		voters = append(voters, u.Store)
	}
	p.Record.setVoters(voters)
}
