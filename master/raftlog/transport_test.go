package raftlog

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// serve answers all calls to a voter.
func serve(t *Transport, answer func(raft.RPC)) (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			select {
			case rpc := <-t.Consumer():
				answer(rpc)
			case <-done:
				return
			}
		}
	}()
	return func() { close(done) }
}

func vote(rpc raft.RPC) { rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil) }

func ask(from *Transport, to raft.ServerAddress) (bool, error) {
	var resp raft.RequestVoteResponse
	err := from.RequestVote("", to, &raft.RequestVoteRequest{}, &resp)
	return resp.Granted, err
}

func TestACutVoterIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := &Hub{}
		a, b := hub.Attach("a", Floor{}), hub.Attach("b", Floor{})
		defer serve(a, vote)()
		defer serve(b, vote)()
		ok, err := ask(a, "b")
		require.NoError(t, err)
		require.True(t, ok)
		b.Cut()
		began := time.Now()
		_, err = ask(a, "b")
		require.ErrorIs(t, err, ErrCut)
		_, err = ask(b, "a")
		require.ErrorIs(t, err, ErrCut)
		_, err = ask(a, "nobody")
		require.ErrorIs(t, err, ErrCut)
		require.Zero(t, time.Since(began), "a call to a voter that was cut fails at once")
	})
}

func TestTheResponseOfADyingVoterIsDropped(t *testing.T) {
	for range 50 { // the caller may see the response or the cut first
		hub := &Hub{}
		a, b := hub.Attach("a", Floor{}), hub.Attach("b", Floor{})
		stop := serve(b, func(rpc raft.RPC) {
			b.Cut() // its disk failed during the vote, but the library does not know
			vote(rpc)
		})
		_, err := ask(a, "b")
		require.ErrorIs(t, err, ErrCut)
		stop()
	}
}

func TestARestartedVoterIsReachable(t *testing.T) {
	hub := &Hub{}
	a, old := hub.Attach("a", Floor{}), hub.Attach("b", Floor{})
	require.NoError(t, old.Close())
	_, err := ask(a, "b")
	require.ErrorIs(t, err, ErrCut)
	b := hub.Attach("b", Floor{})
	defer serve(b, vote)()
	ok, err := ask(a, "b")
	require.NoError(t, err)
	require.True(t, ok)
	require.NoError(t, old.Close())
	_, err = ask(a, "b")
	require.NoError(t, err, "closing the old transport does not detach the new one")
}

func TestACallToASilentVoterTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := &Hub{Timeout: time.Second}
		a := hub.Attach("a", Floor{})
		hub.Attach("b", Floor{})
		began := time.Now()
		_, err := ask(a, "b")
		require.ErrorContains(t, err, "does not take calls")
		require.Equal(t, time.Second, time.Since(began))
	})
}

func TestASnapshotIsStreamed(t *testing.T) {
	hub := &Hub{}
	a, b := hub.Attach("a", Floor{}), hub.Attach("b", Floor{})
	var got []byte
	defer serve(b, func(rpc raft.RPC) {
		var err error
		got, err = io.ReadAll(rpc.Reader)
		rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, err)
	})()
	var resp raft.InstallSnapshotResponse
	require.NoError(t, a.InstallSnapshot("", "b", &raft.InstallSnapshotRequest{}, &resp, strings.NewReader("the state")))
	require.Equal(t, "the state", string(got))
}

// connect returns two hubs that forward calls to each other.
func connect() (a, b *Hub) {
	a, b = &Hub{}, &Hub{}
	a.Forward = func(ctx context.Context, _ raft.ServerAddress, r []byte) ([]byte, error) { return b.Serve(ctx, r) }
	b.Forward = func(ctx context.Context, _ raft.ServerAddress, r []byte) ([]byte, error) { return a.Serve(ctx, r) }
	return a, b
}

func TestACutDropsResponsesBetweenProcesses(t *testing.T) {
	for _, dying := range []string{"nobody", "receiver", "sender"} {
		here, there := connect()
		voters := map[string]*Transport{"sender": here.Attach("a", Floor{}), "receiver": there.Attach("b", Floor{})}
		stop := serve(voters["receiver"], func(rpc raft.RPC) {
			if v := voters[dying]; v != nil {
				v.Cut()
			}
			vote(rpc)
		})
		granted, err := ask(voters["sender"], Address("b", "node"))
		require.Equal(t, dying == "nobody", granted, dying)
		require.Equal(t, dying == "nobody", err == nil, dying)
		stop()
	}
}

func TestASnapshotReachesAnotherProcess(t *testing.T) {
	here, there := connect()
	var got []byte
	defer serve(there.Attach("b", Floor{}), func(rpc raft.RPC) {
		got, _ = io.ReadAll(rpc.Reader)
		rpc.Respond(&raft.InstallSnapshotResponse{Term: rpc.Command.(*raft.InstallSnapshotRequest).Term, Success: true}, nil)
	})()
	var resp raft.InstallSnapshotResponse
	require.NoError(t, here.Attach("a", Floor{}).InstallSnapshot("b", Address("b", "node"), &raft.InstallSnapshotRequest{Term: 7}, &resp, strings.NewReader("state")))
	require.Equal(t, raft.InstallSnapshotResponse{Term: 7, Success: true}, resp)
	require.Equal(t, "state", string(got))
}

func TestMalformedRequestsAreRefused(t *testing.T) {
	hub := &Hub{}
	hub.Attach("b", Floor{})
	for request, want := range map[string]string{
		`{"to":"b"`:                              "unexpected end",
		`{"to":"b"}`:                             "unknown request",
		`{"to":"b","append":{"Entries":[null]}}`: "empty entry",
		`{"to":"c","vote":{}}`:                   "unreachable",
	} {
		_, err := hub.Serve(t.Context(), []byte(request))
		require.ErrorContains(t, err, want)
	}
}

// The main loop of b waits for its disk, so it takes no calls.
func TestOnlyHeartbeatsOfThePresentTermBypassTheMainLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := &Hub{}
		a, b := hub.Attach("a", Floor{}), hub.Attach("b", Floor{})
		b.SetHeartbeatHandler(func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil) })
		send := func(r raft.AppendEntriesRequest) error {
			return a.AppendEntries("b", "b", &r, &raft.AppendEntriesResponse{})
		}
		require.Error(t, send(raft.AppendEntriesRequest{Term: 3}))
		b.SetFollows(func(term uint64) bool { return term == 3 })
		require.NoError(t, send(raft.AppendEntriesRequest{Term: 3}))
		require.Error(t, send(raft.AppendEntriesRequest{Term: 4}))
		require.Error(t, send(raft.AppendEntriesRequest{Term: 3, Entries: []*raft.Log{{}}}))
		require.Error(t, send(raft.AppendEntriesRequest{Term: 3, LeaderCommitIndex: 1}))
	})
}
