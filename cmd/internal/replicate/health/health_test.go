package health

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

type facts = adminapi.SiteHealth

var now = time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)

func TestHealthDecidesWhatMayBeSaidOfACopy(t *testing.T) {
	old, arrived := now.Add(-2*MaxAge), now.Add(-time.Second)
	for name, c := range map[string]struct {
		health   *facts
		readable string
		// blocks is whether it holds up a handover, without and with --leave-failed.
		blocks [2]bool
	}{
		"release 0.4":    {nil, "unknown", [2]bool{}},
		"well":           {&facts{Checked: now}, "yes", [2]bool{}},
		"degraded":       {&facts{Checked: now, IsDegraded: true, HasLost: true}, "yes", [2]bool{}},
		"full":           {&facts{Checked: now, IsFull: true}, "yes", [2]bool{true, true}},
		"unwritable":     {&facts{Checked: now, IsUnwritable: true}, "yes", [2]bool{true, true}},
		"old":            {&facts{Checked: old}, "unknown", [2]bool{true, true}},
		"future":         {&facts{Checked: now.Add(time.Hour)}, "unknown", [2]bool{true, true}},
		"unsure":         {&facts{Checked: now, IsUnsure: true}, "unknown", [2]bool{true, true}},
		"damaged":        {&facts{Checked: now, Damaged: 1, DamagedKeys: []string{"b/k"}}, "damaged", [2]bool{true, false}},
		"much damage":    {&facts{Checked: now, Damaged: 1, DamagedKeys: []string{"b/k"}, IsUnsure: true}, "damaged", [2]bool{true, true}},
		"unreadable":     {&facts{Checked: now, HasUnreadable: true, Damaged: 1}, "no", [2]bool{true, true}},
		"was unreadable": {&facts{Checked: old, HasUnreadable: true}, "no", [2]bool{true, true}},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.blocks, [2]bool{ObstacleToHandover(c.health, false, now) != "", ObstacleToHandover(c.health, true, now) != ""})
			for _, except := range []*adminapi.Exceptions{nil, {CopiedUpTo: arrived, Changes: 1}} {
				confirmed := Completeness{CompleteUpTo: arrived, IsFinal: true, Except: except}
				got := Assess(confirmed, c.health, now)
				require.Equal(t, c.readable, got.Readable)
				require.Equal(t, adminapi.LacksData(c.readable), got.CompleteUpTo.IsZero())
				require.Equal(t, adminapi.LacksData(c.readable), !got.IsFinal)
				require.Equal(t, c.readable == "no", got.Except.UpTo(got.CompleteUpTo).IsZero())
				require.Equal(t, c.readable == "damaged", strings.Contains(strings.Join(got.Except.Reasons(), ""), "b/k"))
				require.Equal(t, arrived, except.UpTo(arrived), "the confirmations are unchanged")
			}
		})
	}
}

func TestAMessageKeepsItsAgeAcrossClocks(t *testing.T) {
	there := now.Add(-time.Hour)
	require.Equal(t, now.Add(-time.Minute), NewMessage(&facts{Checked: there.Add(-time.Minute)}, there).Receive(now).Checked)
	require.Nil(t, NewMessage(nil, now).Receive(now))
}

func TestTheSourceOfAReplicaLearnsOnlyItsOwnKeys(t *testing.T) {
	h := &facts{Damaged: 2, DamagedKeys: []string{"photos/a", "photos2/secret"}}
	require.Equal(t, &facts{Damaged: 1, DamagedKeys: []string{"photos/a"}}, OfBucket(h, "photos"))
	require.Equal(t, &facts{}, OfBucket(h, "other"))
	h.Damaged++
	require.Equal(t, &facts{IsUnsure: true}, OfBucket(h, "other"), "damage without a name may be anywhere")
}

func FuzzMessage(f *testing.F) {
	long, err := json.Marshal(Message{Age: math.MinInt64, SiteHealth: facts{Damaged: -1, DamagedKeys: slices.Repeat([]string{strings.Repeat("\x1b[2J\n", 500)}, 50)}})
	require.NoError(f, err)
	f.Add(long)
	f.Add([]byte(`{"checked": "2999-01-01T00:00:00Z", "age": -5}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var m Message
		if json.Unmarshal(text, &m) != nil {
			return
		}
		h := m.Receive(now)
		require.False(t, h.Checked.After(now))
		require.GreaterOrEqual(t, h.Damaged, int64(len(h.DamagedKeys)))
		stored, err := json.Marshal(h)
		require.NoError(t, err)
		require.Less(t, len(stored), 16<<10)
		require.NotContains(t, strings.Map(func(r rune) rune {
			if unicode.IsPrint(r) {
				return -1
			}
			return '!'
		}, strings.Join(h.DamagedKeys, "")), "!")
	})
}
