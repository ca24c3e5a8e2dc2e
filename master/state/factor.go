package state

import "fmt"

// FactorChange describes the effect of another replication factor.
type FactorChange struct {
	From, To uint8
	// MinAck is the number of members that a chain will need to accept writes.
	MinAck uint8
	// Grow and Shrink are the numbers of chains that will gain and lose members.
	Grow, Shrink int
	// Live is the number of stores that can hold a member now.
	Live int
}

// PreviewFactor returns the effect of changing the factor, and an error if the change must be
// refused, because a chain cannot have more members than there are live stores.
func PreviewFactor(st *State, obs Observed, to uint8) (FactorChange, error) {
	f := FactorChange{From: st.Factor, To: to, MinAck: minAck(max(to, 1))}
	for _, s := range st.Stores {
		if obs.up(st, s.ID) {
			f.Live++
		}
	}
	after := State{Factor: to, Coding: st.Coding}
	for _, c := range st.Chains {
		switch n, want := len(c.Config.Serving), int(after.FactorOf(c.Config.Kind)); {
		case n < want:
			f.Grow++
		case n > want:
			f.Shrink++
		}
	}
	switch {
	case to < 1 || to > MaxFactor:
		return f, fmt.Errorf("factor %d is not between 1 and %d", to, MaxFactor)
	case int(to) > f.Live && to > st.Factor:
		return f, fmt.Errorf("a factor of %d needs %d stores that live, and there are %d: first add directories, or replace lost ones with empty ones", to, to, f.Live)
	}
	return f, checkFactor(to, st.Coding.Parity())
}
