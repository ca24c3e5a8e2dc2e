package state

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestStepsForTwoMembersThatCannotReachEachOther(t *testing.T) {
	head, tail, joiner := rep(1, 1), rep(2, 1), rep(3, 1)
	level, behind, leased := &chain.LogEnd{Seq: 9}, &chain.LogEnd{Seq: 5}, &chain.LogEnd{Seq: 5, HeldLease: true}
	for name, tc := range map[string]struct {
		seconds, size                          int64
		headLog, tailLog                       *chain.LogEnd
		joinerIsCut, wasRotated, tailUnsettled bool
		want                                   ChangeKind
		who                                    chain.ReplicaID
	}{
		"short cut":            {seconds: 20, headLog: level, tailLog: level},
		"large chain":          {seconds: 60, size: 1 << 30, headLog: level, tailLog: level},
		"equal logs":           {seconds: 30, headLog: level, tailLog: level, want: ChangeRemove, who: head},
		"pending entries":      {seconds: 30, headLog: level, tailLog: leased, want: ChangeRemove, who: head},
		"restored tail":        {seconds: 30, headLog: level, tailLog: behind, want: ChangeRotate, who: tail},
		"tail on an old fork":  {seconds: 30, headLog: &chain.LogEnd{Epoch: chain.Epoch{N: 1}, Seq: 9}, tailLog: level, want: ChangeRotate, who: tail},
		"older release":        {seconds: 30, tailLog: level},
		"joiner misses tail":   {seconds: 5, headLog: level, tailLog: level, joinerIsCut: true, want: ChangeRotate, who: tail},
		"joiner misses both":   {seconds: 5, headLog: level, tailLog: level, joinerIsCut: true, wasRotated: true, want: ChangeDrop, who: joiner},
		"restored head":        {seconds: 30, headLog: behind, tailLog: level, joinerIsCut: true, want: ChangeDrop, who: joiner},
		"tail has not settled": {seconds: 30, headLog: level, tailLog: level, tailUnsettled: true, want: ChangeRemove, who: tail},
	} {
		t.Run(name, func(t *testing.T) {
			s := scene(t, 3, 3)
			for i, store := range s.st.Stores {
				store.Domain[2] = fmt.Sprint(i)
			}
			cfg := s.cfg(1)
			cfg.Prev, cfg.Epoch = cfg.Epoch, cfg.Epoch.Next()
			cfg.Serving, cfg.Syncing = []chain.ReplicaID{head, tail}, []chain.ReplicaID{joiner}
			cfg.Settled = cfg.Serving[:2-oneIf(tc.tailUnsettled)]
			s.now = s.now.Add(tc.seconds * chain.Second)
			obs := s.observed(nil)
			obs.Estimates = map[chain.ChainID]int64{1: tc.size}
			report := func(r chain.Report) {
				r.Chain, r.Epoch = 1, cfg.Epoch
				obs.Complaints = append(obs.Complaints, Complaint{Report: r, First: s.now.Add(-tc.seconds * chain.Second), Last: s.now})
			}
			report(chain.Report{Kind: chain.ReportUnreachable, From: head, Replica: tail})
			for r, log := range map[chain.ReplicaID]*chain.LogEnd{head: tc.headLog, tail: tc.tailLog} {
				if log != nil {
					report(chain.Report{Kind: chain.ReportLogEnd, From: r, Replica: r, Log: *log})
				}
			}
			if tc.joinerIsCut {
				report(chain.Report{Kind: chain.ReportUnreachable, From: tail, Replica: joiner})
			}
			if tc.wasRotated {
				obs.Evictions = []Eviction{{Chain: 1, Store: head.Store, At: s.now, RotatedIn: cfg.Prev}}
			}
			got := ChangeChain{Replicas: []chain.ReplicaID{{}}}
			for _, cmd := range Next(s.st, obs) {
				if cmd.Change != nil && cmd.Change.Chain == 1 {
					got = *cmd.Change
				}
			}
			require.Equal(t, tc.want, got.Kind, got.Reason)
			require.Equal(t, tc.who, got.Replicas[0])
		})
	}
}
