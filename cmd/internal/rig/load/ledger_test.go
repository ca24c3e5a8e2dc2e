package load

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A script is a series of events on one key. Each has a verb and a content, where 0 is no object. The verbs are ack, unknown and refuse
// for writes, send and deny for the two halves of a refused write, and see and final for reads. A read begins at the last "start", or
// at once. The ledger must flag exactly the events that end with "!".
func TestLedger(t *testing.T) {
	for name, script := range map[string]string{
		"never written":                          "see0 see1!",
		"lost write":                             "ack1 see1 see0!",
		"old content":                            "ack1 ack2 see2 see1!",
		"resurrected delete":                     "ack1 ack0 see0 see1!",
		"unknown write takes effect late":        "ack1 unknown2 see1 see2 see2",
		"unknown write is undone":                "ack1 unknown2 see2 see1!",
		"unknown writes in any order, each once": "ack1 unknown2 unknown3 see3 see2 see3!",
		"unknown write follows a later one":      "unknown1 ack2 see1!",
		"unknown write follows the final read":   "ack1 unknown2 final1 see2!",
		"listed at the end, but absent":          "unknown1 final1 final0!",
		"refused write appears":                  "ack1 refuse2 see1 see2!",
		"refused write has appeared":             "send1 see1 deny1!",
		"read overlaps the write":                "start ack1 see0 see0!",
	} {
		t.Run(name, func(t *testing.T) {
			l := &ledger{keys: map[string][]*state{}}
			var sent *state
			from := int64(0)
			for event := range strings.FieldsSeq(script) {
				text, isWrong := strings.CutSuffix(event, "!")
				verb, c, ok := text[:len(text)-1], Content{Seed: uint64(text[len(text)-1] - '0')}, true
				switch verb {
				case "ack":
					l.acknowledge("k", l.begin("k", c))
				case "unknown", "send":
					sent = l.begin("k", c)
				case "refuse":
					ok = l.refuse(l.begin("k", c))
				case "deny":
					ok = l.refuse(sent)
				case "see", "final":
					if from == 0 {
						from = l.clock.Next()
					}
					ok, from = l.see("k", c, from, verb == "final") == nil, 0
				default:
					from = l.clock.Next()
				}
				require.Equal(t, !isWrong, ok, event)
			}
		})
	}
}

// Another attempt of a write that was seen may still be on its way.
func TestOnlyAResponseOrAFinalReadMakesAKeyCertain(t *testing.T) {
	l, c := &ledger{keys: map[string][]*state{}}, Content{Seed: 1}
	l.begin("k", c)
	for _, isFinal := range []bool{false, true} {
		require.NoError(t, l.see("k", c, l.clock.Next(), isFinal))
		_, isCertain := l.certain("k")
		require.Equal(t, isFinal, isCertain)
	}
}
