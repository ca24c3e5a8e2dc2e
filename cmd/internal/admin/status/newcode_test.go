package status

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

func TestFirstSummary(t *testing.T) {
	const gib = 1 << 30
	type advice = adminapi.LayoutAdvice
	better := func(total int64) adminapi.LayoutForecast {
		return adminapi.LayoutForecast{Code: chain.Code{K: 4, M: 2}, Total: total}
	}
	for name, c := range map[string]struct {
		hosts         []int
		change        func(*advice)
		fact, warning string
	}{
		"four disks":      {hosts: []int{4}, change: func(*advice) {}, fact: `^There is room for about 16.0GiB .* the code 2\+2. .* any 2 disks.$`},
		"copies":          {hosts: []int{4}, change: func(a *advice) { a.Present.Code = chain.Code{} }, fact: "with 3 copies"},
		"no witness":      {hosts: []int{4}, change: func(a *advice) { a.Present.Survives.ServingDisks = 1 }, fact: "loss of 2 disks, `catena recover`"},
		"one disk":        {hosts: []int{1}, change: func(a *advice) { a.Present.Survives = adminapi.Survival{} }, warning: "only one copy"},
		"a trial":         {hosts: []int{4}, change: func(a *advice) { a.Present.Survives = adminapi.Survival{} }, warning: "one failed disk can lose all"},
		"two hosts":       {hosts: []int{4, 4}, change: func(a *advice) { a.Present.Survives.Host = true }, fact: "or of one host. After the loss of a host, `catena recover`"},
		"two large hosts": {hosts: []int{8, 8}, change: func(*advice) {}, warning: "loss of one host can lose"},
		"a large disk":    {hosts: []int{4}, change: func(a *advice) { a.Present.Unusable = map[string]int64{"3": 9 * gib} }, warning: "9.0GiB of disk /d3 cannot be used"},
		"a narrow code":   {hosts: []int{6}, change: func(a *advice) { a.Best, a.IsBetter = better(21*gib), true }, warning: `With the code 4\+2, about 21.0GiB would fit`},
		"a small gain":    {hosts: []int{6}, change: func(a *advice) { a.Best, a.IsBetter = better(18*gib), true }},
		"an obstacle":     {hosts: []int{4}, change: func(a *advice) { a.Present.Obstacle = &adminapi.Obstacle{Cause: "Why."} }, fact: `^The cluster uses the code 2\+2.$`, warning: "Why"},
	} {
		t.Run(name, func(t *testing.T) {
			st := adminapi.Status{Layout: &advice{Present: adminapi.LayoutForecast{
				Code: chain.Code{K: 2, M: 2}, Copies: 3, Total: 16 * gib, Free: 16 * gib, Survives: adminapi.Survival{Disks: 2, ServingDisks: 2},
			}}}
			for host, disks := range c.hosts {
				for range disks {
					id := fmt.Sprint(len(st.Stores))
					st.Stores = append(st.Stores, adminapi.Store{ID: id, Path: "/d" + id, Host: fmt.Sprint(host), State: "live"})
				}
			}
			c.change(st.Layout)
			facts, warnings := FirstSummary(st)
			require.Regexp(t, c.fact, strings.Join(facts, " "))
			if c.warning == "" {
				require.Empty(t, warnings)
				return
			}
			require.Len(t, warnings, 1)
			require.Regexp(t, c.warning, warnings[0])
		})
	}
}

func TestAContainerWithoutAWitnessIsToldToAddTheVolume(t *testing.T) {
	for voters, want := range map[int]string{2: "either of its two disks", 3: "two of its disks", 5: "three of its disks"} {
		got := setupFindings(adminapi.Status{VotersWanted: voters, Witness: &adminapi.Witness{Problem: "add the volume", Volume: "catena-state:/state"}})
		require.Len(t, got, 1)
		require.Contains(t, got[0].Title, want)
		require.Equal(t, []string{"Add the volume."}, got[0].Lines)
		require.Empty(t, got[0].Command)
	}
}
