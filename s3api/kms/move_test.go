package kms

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
)

func moveAll(t *testing.T, r *Keyring, o MoveOptions) error {
	if err := r.Move(t.Context(), o); err != nil {
		return err
	}
	return r.Rewrap(t.Context())
}

func TestMoveSurvivesACrashBeforeEachCommit(t *testing.T) {
	const keys = moveBatch + 1
	start := newStore()
	var sealed [][]byte
	for i := range keys {
		sealed = append(sealed, seal(t, gateway(start, local), Key{fmt.Sprint(i), S3Key}))
	}
	var crashes []*store
	db := start.clone()
	db.onCommit = func(commit func() error) error { crashes = append(crashes, db.clone()); return commit() }
	require.NoError(t, moveAll(t, gateway(db, fileA, local), MoveOptions{}))
	require.Len(t, crashes, 5)

	for _, db := range crashes {
		r := gateway(db, fileA, local)
		requireOpens(t, r, sealed...)
		require.NoError(t, moveAll(t, r, MoveOptions{}))
		require.Equal(t, State{Root: fileA.ID(), Epoch: 2, Keys: keys}, r.State())
		require.Len(t, db.values, 1+3*keys, "each key is rotated once")
		require.NotContains(t, fmt.Sprint(db.values), local.ID())
		requireOpens(t, gateway(db, fileA), sealed...)

		later := seal(t, r, Key{"0", S3Key})
		require.Error(t, errOf(gateway(start, local).Open(t.Context(), later, binding)), "old records and the old root key open no new object")
	}
}

func TestNewKeysFollowTheClusterUntilItMoves(t *testing.T) {
	db := newStore()
	old, updated := gateway(db, local), gateway(db, fileA, local)
	seal(t, old, s3Key)
	requireOpens(t, old, seal(t, updated, Key{"2", S3Key}))
	require.NoError(t, updated.RewrapLocal(t.Context()))
	require.Equal(t, local.ID(), updated.State().Root)
}

func TestNoKeyIsLeftUnderARetiredSecret(t *testing.T) {
	for _, isFirstKey := range []bool{true, false} {
		db, next := newStore(), LocalRoot([32]byte{9})
		roots := []Root{local, next}
		slow := New(Config{Records: db, Roots: func() []Root { return roots }})
		if !isFirstKey {
			seal(t, slow, Key{"2", S3Key})
		}
		db.onCommit = func(commit func() error) error {
			db.onCommit, roots = nil, []Root{next, local}
			require.NoError(t, gateway(db, roots...).RewrapLocal(t.Context()))
			return commit()
		}
		requireOpens(t, gateway(db, next), seal(t, slow, s3Key))
	}
}

func TestLostReplyRotatesOnce(t *testing.T) {
	db := newStore()
	db.onCommit = func(commit func() error) error { return &objects.Error{Kind: objects.KindUnknown, Cause: commit()} }
	r := gateway(db, local)
	seal(t, r, s3Key)
	require.Equal(t, 2, must(r.Rotate(t.Context(), s3Key)).Versions)
}

func TestLostRootKeyIsGivenUpAndFound(t *testing.T) {
	ctx, db := t.Context(), newStore()
	old, r := seal(t, gateway(db, fileA), s3Key), gateway(db, fileB)
	require.NoError(t, moveAll(t, r, MoveOptions{AcceptLoss: true}))
	require.NoError(t, r.Check(ctx))
	require.Equal(t, State{Root: fileB.ID(), Epoch: 2, Keys: 1, Lost: 1}, r.State())
	require.ErrorContains(t, errOf(r.Open(ctx, old, binding)), fileA.ID())
	later := seal(t, r, s3Key)

	require.NoError(t, gateway(db, fileB, fileA).Rewrap(ctx))
	requireOpens(t, gateway(db, fileB), old, later)
}

func TestOldRootKeyRemovedTooEarly(t *testing.T) {
	ctx, db := t.Context(), newStore()
	seal(t, gateway(db, fileA), s3Key)
	require.NoError(t, gateway(db, fileB, fileA).Move(ctx, MoveOptions{}))
	r := gateway(db, fileB)
	require.ErrorContains(t, r.Rewrap(ctx), fileA.ID())
	require.ErrorContains(t, r.Check(ctx), fileA.ID())
	require.Equal(t, 1, r.State().Pending)
}
