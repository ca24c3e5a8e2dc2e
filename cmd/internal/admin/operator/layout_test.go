package operator

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

var (
	narrow = chain.Code{K: 2, M: 2}
	wide   = chain.DefaultCode
)

func TestAChangeIsNoWorseOnlyIfItAddsNoObstacle(t *testing.T) {
	forecast := func(code chain.Code, factor uint8, o *state.Obstacle) state.LayoutForecast {
		return state.LayoutForecast{Layout: state.LayoutSpec{Code: code, Factor: factor}, Obstacle: o}
	}
	lacks := func(n int64) *state.Obstacle { return &state.Obstacle{Kind: state.NoRoom, Has: 1000, Needs: 1000 + n} }
	full := forecast(narrow, 4, lacks(500))
	for name, c := range map[string]struct {
		before, after state.LayoutForecast
		want          bool
	}{
		"it can end":       {full, forecast(wide, 5, nil), true},
		"a new obstacle":   {forecast(narrow, 4, nil), full, false},
		"the same":         {full, full, true},
		"less is lacking":  {full, forecast(narrow, 4, lacks(100)), true},
		"more is lacking":  {full, forecast(narrow, 4, lacks(600)), false},
		"another obstacle": {full, forecast(narrow, 4, &state.Obstacle{Kind: state.NoPlace}), false},
		"fewer copies":     {full, forecast(narrow, 3, &state.Obstacle{Kind: state.NoPlace}), true},
		"more copies":      {full, forecast(narrow, 5, lacks(500)), false},
		"another code":     {full, forecast(wide, 4, lacks(100)), false},
	} {
		require.Equal(t, c.want, isNoWorse(c.before, c.after), name)
	}
}

func TestAMoveNeedsConsentToEachLossOfProtection(t *testing.T) {
	// check judges a move from 2+2 on two hosts, after alter has changed it.
	check := func(alter func(*layoutMove)) error {
		m := &layoutMove{isNeeded: true, disks: 4, st: adminapi.Status{Feature: chain.FeatureLayouts}}
		m.from = state.LayoutForecast{Layout: state.LayoutSpec{Code: narrow, Factor: 3}, Survives: state.Survival{Disks: 2, Host: true}}
		m.to = m.from
		m.to.Layout.Code = chain.Code{}
		alter(m)
		return m.check()
	}
	weaken := func(m *layoutMove, losses int) { m.to.Layout.Factor, m.to.Survives.Disks = uint8(losses+1), losses }
	for want, alter := range map[string]func(*layoutMove){
		"layout apply --survive 1":         func(m *layoutMove) { weaken(m, 1) },
		"--survive 0 --i-accept-data-loss": func(m *layoutMove) { m.disks = 1 },
		"accept that they survive":         func(m *layoutMove) { m.to.Survives.Disks = 1 },
		"confirm with --i-accept":          func(m *layoutMove) { weaken(m, 0); m.in.Survive = new(0) },
		"--accept-host-risk":               func(m *layoutMove) { m.to.Survives.Host = false },
		"catena upgrade":                   func(m *layoutMove) { m.st.Feature-- },
		"could not end":                    func(m *layoutMove) { m.to.Obstacle = &state.Obstacle{Kind: state.NoRoom} },
		"has returned damaged data": func(m *layoutMove) {
			weaken(m, 1)
			m.in.Survive, m.st.Stores = new(1), []adminapi.Store{{Space: &adminapi.Space{DamagedReads: 1}}}
		},
	} {
		require.ErrorContains(t, check(alter), want)
	}
	require.NoError(t, check(func(*layoutMove) {}))
	require.NoError(t, check(func(m *layoutMove) { m.to.Survives.Host, m.in.AcceptHostRisk = false, true }))
	require.NoError(t, check(func(m *layoutMove) { weaken(m, 0); m.in.Survive, m.in.AcceptDataLoss = new(0), true }))
}

func TestThePlanOfAConversion(t *testing.T) {
	st := adminapi.Status{Stores: []adminapi.Store{{Host: "h1"}, {Host: "h2"}}}
	cluster := chain.Coding{Code: wide, IsDefault: true}
	buckets := bucketSurvey{
		{name: "plain", usage: tablet.Usage{Bytes: 1 << 30}},
		{name: "own", settings: tablet.BucketCoding{Code: narrow}, usage: tablet.Usage{Bytes: 10 << 40}},
	}
	text := fmt.Sprint(buckets.conversionEffects(st, cluster, []chain.Code{narrow}, 32<<20))
	require.NotContains(t, text, "--conversion-rate")
	require.Contains(t, text, "stay as they are: own.")
	require.Contains(t, text, "Clients see the storage class STANDARD_IA")

	cluster.IsStandard = true
	text = fmt.Sprint(buckets.conversionEffects(st, cluster, nil, 32<<20))
	require.Contains(t, text, "at least 45 hours")
	require.NotContains(t, text, "STANDARD_IA")
}

func TestOnlyADiskThatWorksIsEmptied(t *testing.T) {
	m := &layoutMove{in: adminapi.LayoutRequest{Without: []string{"a", "b"}}}
	m.st.Stores = []adminapi.Store{{ID: "a", State: "live", Alive: true}, {ID: "b", State: "failed"}}
	require.Regexp(t, "Disk a is emptied.*Disk b does not work", fmt.Sprint(m.removalEffects()))
}
