package main

import (
	"context"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/backup"
	"catena/master/restore"
)

// Backup implements admin.Cluster. It needs no leader, so the last voter can still save its state.
func (o *operator) Backup(context.Context) (_ []byte, err error) {
	srv := o.server.Load()
	if srv == nil {
		return nil, admin.ErrUnavailable
	}
	if srv.Masters == nil || !srv.Masters.HasVoter() {
		return nil, &admin.Refusal{Reason: "this node has no voter, so it lacks the masters' state: ask a node that `catena status` lists under masters"}
	}
	b := backup.Backup{Created: time.Now().UTC().Truncate(time.Second), State: srv.Masters.Backup(), Keys: srv.Keys, HasNetwork: srv.network != nil}
	if b.State == nil {
		return nil, admin.ErrUnavailable
	}
	if b.HasNetwork {
		if b.CA, err = srv.network.CA(); err != nil {
			return nil, &admin.Refusal{Reason: "this node has just become a voter, and lacks the CA key: try again in a moment, or ask another one"}
		}
	}
	return b.Encode(srv.Keys.Secret)
}

// GiveUp implements admin.Cluster.
func (o *operator) GiveUp(stores []chain.StoreID) error {
	srv := o.server.Load()
	if srv == nil {
		return admin.ErrUnavailable
	}
	job := srv.Restore()
	if job == nil {
		return &admin.Refusal{Reason: noRestore}
	}
	return operatorError(job.GiveUp(stores))
}

const noRestore = "this node is not restoring the masters: ask the one whose directories got `catena restore`"

// addRestore adds a restore to the status, if job is not nil. It drops the advice about stores, which assumes that the old
// masters must come back.
func addRestore(out *admin.Status, job *restore.Job) {
	if job == nil {
		return
	}
	out.Restore = restoreOf(job.Status())
	for i := range out.Stores {
		out.Stores[i].Next = ""
	}
}

func restoreOf(st restore.Status) *admin.Restore {
	out := &admin.Restore{Awaited: []admin.AwaitedStore{}, Error: firstLine(st.Err)}
	for _, a := range st.Awaited {
		reason := "no node that answers has it"
		if a.NodeAnswers {
			reason = "its directory is missing or has failed"
		} else if a.Err != nil {
			reason = "its node does not answer: " + firstLine(a.Err)
		}
		out.Awaited = append(out.Awaited, admin.AwaitedStore{
			Store: a.Store.String(), Node: optionalID(a.Node), Host: a.Host, Chains: a.Chains, Reason: reason,
		})
	}
	return out
}
