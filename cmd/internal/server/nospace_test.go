package server

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/node/datadir"
	"catena/master"
	"catena/objectd/vfs"
)

// Regression: a start on btrfs without a free block advised `catena recover`.
func TestAStartOnFullDisksAsksOnlyForSpace(t *testing.T) {
	id := chain.StoreID{1}
	plan := datadir.Plan{Record: datadir.Record{Stores: []datadir.Store{{ID: id, Path: "/d1", Voter: true}}}}
	startError := func(cause error) string {
		err := &master.QuorumError{Recorded: 1, Unusable: map[chain.StoreID]error{id: fmt.Errorf("write log: %w", cause)}}
		return explainNoSpace(explainQuorum(err, plan)).Error()
	}

	full := startError(vfs.ErrNoSpace)
	require.Regexp(t, `(?s)/d1.*nothing is lost.*free some space.*delete a snapshot`, full)
	require.NotContains(t, full, "catena recover")

	damaged := startError(errors.New("bad checksum"))
	require.Contains(t, damaged, "catena recover")
	require.NotContains(t, damaged, "nothing is lost")
}
