package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/node/config"
	"catena/objectd/expiry"
)

func TestUploadRuleFollowsTheStartsOfGateways(t *testing.T) {
	const day = 24 * time.Hour
	alone, a, b := chain.NodeID{}, chain.NodeID{1}, chain.NodeID{2}
	hour, never := config.OptionalDuration{Duration: time.Hour, IsSet: true}, config.OptionalDuration{IsSet: true}
	var rule expiry.UploadRule
	for _, start := range []struct {
		why  string
		node chain.NodeID
		own  config.OptionalDuration
		want time.Duration
	}{
		{why: "the default", node: alone, want: day},
		{why: "a setting", node: alone, own: hour, want: time.Hour},
		{why: "the server gets a network, and loses the setting", node: a, want: day},
		{why: "0 turns it off", node: a, own: never, want: 0},
		{why: "a host without the setting follows", node: b, want: 0},
		{why: "the last start wins", node: b, own: hour, want: time.Hour},
		{why: "only its own host withdraws it", node: a, want: time.Hour},
		{why: "the setting is removed", node: b, want: day},
	} {
		rule = nextUploadRule(rule, start.own, start.node, day)
		require.Equal(t, start.want, rule.Idle(), start.why)
	}
}
