package iam

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/s3err"
	"catena/s3api/s3test/model"
	"catena/s3api/sigv4"
	"catena/s3api/stage"
)

var (
	testRoot     = sigv4.Credential{SecretKey: "root-secret", Principal: sigv4.Principal{AccessKey: "root-key", ID: "canonical", DisplayName: "root"}}
	firstAccount = AccountID("canonical")
	allowAll     = singleStatement(`"Effect":"Allow","Action":"*","Resource":"*"`)
)

// gateway is a directory with an unreliable connection to the store.
type gateway struct {
	*Directory
	t     *testing.T
	store objects.Records

	latency     time.Duration
	down        atomic.Bool
	full        bool
	scans       atomic.Int64
	scansToLose atomic.Int64
	paused      atomic.Int64 // how far the clock has jumped
	afterScan   func(prefix string)
	afterCommit error // replaces the reply to each successful commit
}

// withGateways runs a test with fake time and two gateways on one store.
func withGateways(t *testing.T, f func(t *testing.T, a, b *gateway)) {
	synctest.Test(t, func(t *testing.T) {
		store := model.New(model.Config{})
		f(t, newGateway(t, store, nil), newGateway(t, store, nil))
	})
}

func newGateway(t *testing.T, store objects.Records, change func(*Config)) *gateway {
	g := &gateway{t: t, store: store}
	cfg := Config{Records: g, MasterKey: [32]byte{1}, Root: testRoot}
	cfg.Now = func() time.Time { return time.Now().Add(time.Duration(g.paused.Load())) }
	if change != nil {
		change(&cfg)
	}
	g.Directory = must(New(cfg))
	return g
}

// ScanRecords returns small pages, so that most scans need several.
func (g *gateway) ScanRecords(ctx context.Context, prefix, after string) ([]objects.Record, bool, error) {
	g.scans.Add(1)
	if g.scansToLose.Add(-1) >= 0 {
		<-ctx.Done()
	}
	if err := stage.SleepInSlot(ctx, g.latency); err != nil {
		return nil, false, err
	}
	if g.down.Load() {
		return nil, false, &objects.Error{Kind: objects.KindUnavailable}
	}
	page, more, err := g.store.ScanRecords(ctx, prefix, after)
	if g.afterScan != nil {
		g.afterScan(prefix)
	}
	return page[:min(len(page), 3)], more || len(page) > 3, err
}

func (g *gateway) CommitRecords(ctx context.Context, expect objects.Record, changes []objects.Record) error {
	if g.full {
		return &objects.Error{Kind: objects.KindFull}
	}
	return g.CommitRecordsInReserve(ctx, expect, changes)
}

func (g *gateway) CommitRecordsInReserve(ctx context.Context, expect objects.Record, changes []objects.Record) error {
	time.Sleep(g.latency)
	if err := g.store.CommitRecords(ctx, expect, changes); err != nil {
		return err
	}
	return g.afterCommit
}

func (g *gateway) start() {
	go g.Run(g.t.Context())
	synctest.Wait()
}

func (g *gateway) latest() *Snapshot { return must(g.Latest(g.t.Context())) }

func (g *gateway) update(f func(*Tx) error) {
	g.t.Helper()
	require.NoError(g.t, g.Update(g.t.Context(), nil, f))
}

func (g *gateway) addUser(name string) (user *Entity, key Key) {
	g.t.Helper()
	user = NewEntity(KindUser, firstAccount, "/", name, time.Now())
	user.Inline = map[string]string{"all": allowAll}
	g.update(func(tx *Tx) (err error) {
		key, err = tx.CreateKey(user, time.Now())
		return err
	})
	return user, key
}

// edit returns a transaction that changes one entity.
func edit(e *Entity, change func(*Entity)) func(*Tx) error {
	return func(tx *Tx) error {
		c := tx.ByID(e.ID).Clone()
		change(c)
		return tx.Put(c)
	}
}

func deactivate(e *Entity) { e.Keys[0].Active = false }

func touch(e *Entity) { e.LastVersion++ }

// overwrite changes a record without the directory's knowledge.
func (g *gateway) overwrite(name, value string) {
	require.NoError(g.t, g.store.CommitRecords(g.t.Context(), objects.Record{Name: "absent"}, []objects.Record{{Name: name, Value: []byte(value)}}))
}

func (g *gateway) records(prefix string) (records []objects.Record) {
	require.NoError(g.t, g.scan(g.t.Context(), prefix, "", func(r objects.Record) error {
		records = append(records, r)
		return nil
	}))
	return records
}

// lookup returns the error code for a credential, or "" if it is valid.
func (g *gateway) lookup(accessKey, token string) s3err.Code {
	_, err := g.Lookup(accessKey, token)
	return codeOf(err)
}

func (g *gateway) identity(key Key) *Identity {
	return must(g.Identify(g.t.Context(), sigv4.Principal{AccessKey: key.ID}))
}

func codeOf(err error) s3err.Code {
	if err == nil {
		return ""
	}
	return s3err.From(err).Code
}

func readEffect(id *Identity) policy.Effect {
	r := policy.Request{Principal: id.Principal, Action: "s3:GetObject", Resource: "arn:aws:s3:::b/k", ResourceAccount: firstAccount, Context: id}
	return policy.Evaluate(&r, &policy.Set{Identity: id.Policies, Session: id.SessionPolicies}).Effect
}
