package status

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// trouble is what can be wrong with a store in the model.
type trouble int

const (
	noTrouble trouble = iota
	slowDisk
	damagedLog
	damagedReads
	damagedStore // its master works
	lostDisk
	troubles
)

// modelStatus is the status of a small cluster. Each chain is a set of stores, as bits.
type modelStatus struct {
	st       master.Status
	stores   []adminapi.Store
	recorded []chain.StoreID
	chains   []uint
	wrong    []trouble
}

// newModel returns the status of stores with the given troubles. There is a chain on each set of stores that can have
// one. If copied is set, the chains have left the stores that do not work.
func newModel(wrong []trouble, factor int, copied bool) *modelStatus {
	m := &modelStatus{wrong: wrong}
	m.st.Factor = uint8(factor)
	live := uint(0)
	for i, w := range wrong {
		if w < damagedStore {
			live |= 1 << i
		}
	}
	for c := range uint(1) << len(wrong) {
		if bits.OnesCount(c) == factor && (!copied || c&^live == 0) {
			m.chains = append(m.chains, c)
		}
	}
	for _, c := range m.chains {
		if c&^live != 0 {
			m.st.BelowFactor++
		}
	}
	for i, w := range wrong {
		m.add(i, w, live)
	}
	m.recordVoters(copied)
	return m
}

func (m *modelStatus) add(i int, w trouble, live uint) {
	s := master.StoreStatus{Alive: w < damagedStore}
	s.ID = chain.StoreID{byte(i + 1)}
	a := adminapi.Store{ID: s.ID.String(), Alive: s.Alive}
	if s.Alive {
		a.Space = &adminapi.Space{Free: 1}
	} else {
		s.Away = &master.Away{Broken: true}
	}
	for _, c := range m.chains {
		if c&(1<<i) != 0 && c&live&^(1<<i) == 0 {
			s.OnlyCopy++
		}
	}
	switch w {
	case slowDisk:
		a.SlowSince = time.Unix(1, 0)
	case damagedReads:
		a.Space.DamagedReads = uint64(i + 1)
	}
	v := master.VoterStatus{Store: s.ID, Role: "follower", Damaged: w == damagedLog}
	if w == damagedLog || w == lostDisk {
		v.Role = "dead"
	}
	m.st.Stores, m.st.Voters, m.stores = append(m.st.Stores, s), append(m.st.Voters, v), append(m.stores, a)
}

// recordVoters records the first three stores as voters. If moved is set, others have replaced dead ones.
func (m *modelStatus) recordVoters(moved bool) {
	order := slices.Clone(m.st.Voters)
	if moved {
		slices.SortStableFunc(order, func(a, b master.VoterStatus) int { return strings.Compare(b.Role, a.Role) }) // "dead" is last
	}
	for i, v := range order {
		if i < master.MaxVoters {
			m.recorded = append(m.recorded, v.Store)
		} else if v.Role != "dead" {
			at := slices.IndexFunc(m.st.Voters, func(o master.VoterStatus) bool { return o.Store == v.Store })
			m.st.Voters[at].Role = "spare"
		}
	}
	if working := workingVoters(m.recorded, m.st.Voters); len(working) > len(m.recorded)/2 {
		m.st.Leader = working[0]
	}
}

// An operator who follows all advice of one status at once never loses the last copy of a chain or the majority of the
// masters. If only disks in use need a replacement, there is always something to do.
func TestAllAdviceCanBeFollowedAtOnce(t *testing.T) {
	longtest.Skip(t)
	for _, n := range []int{2, 3, 4, 5} {
		wrong := make([]trouble, n)
		for code := range pow(int(troubles), n) {
			for i := range wrong {
				wrong[i], code = trouble(code%int(troubles)), code/int(troubles)
			}
			for _, factor := range []int{1, 2, 3} {
				for _, copied := range []bool{false, true} {
					newModel(wrong, factor, copied).check(t, fmt.Sprintf("troubles %v, factor %d, copied %t", wrong, factor, copied))
				}
			}
		}
	}
}

func pow(base, n int) int {
	out := 1
	for range n {
		out *= base
	}
	return out
}

func (m *modelStatus) check(t *testing.T, name string) {
	plan := planReplacements(m.stores, &m.st, m.recorded)
	left, emptied, canAct := uint(0), 0, false
	voters := workingVoters(m.recorded, m.st.Voters)
	before := len(voters)
	for i, w := range m.wrong {
		why := "no need"
		if w != noTrouble {
			why = plan.whyKeep(i)
		}
		canAct = canAct || why == "" || strings.Contains(why, "add an empty directory") || strings.Contains(why, "clone it")
		if why != "" {
			if w < damagedStore {
				left |= 1 << i
			}
			continue
		}
		emptied++
		voters = slices.DeleteFunc(voters, func(id chain.StoreID) bool { return id == m.st.Stores[i].ID })
	}
	if emptied > 0 && len(voters) <= len(m.recorded)/2 {
		require.Fail(t, "no majority is left", name)
	}
	for _, c := range m.chains {
		if emptied > 0 && c&left == 0 && m.hadCopy(c) {
			require.Fail(t, "the last copy is lost", name)
		}
	}
	needed := slices.ContainsFunc(m.wrong, func(w trouble) bool { return w != noTrouble })
	lost := slices.ContainsFunc(m.chains, func(c uint) bool { return !m.hadCopy(c) })
	if needed && !canAct && !lost && before > len(m.recorded)/2 && m.st.Factor > 1 {
		require.Fail(t, "nothing can be done", name)
	}
}

// hadCopy reports whether a store that works had a copy of a chain.
func (m *modelStatus) hadCopy(c uint) bool {
	for i, w := range m.wrong {
		if c&(1<<i) != 0 && w < damagedStore {
			return true
		}
	}
	return false
}
