package kms

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/settings"
	"catena/s3api/stage"
)

var (
	local, fileA, fileB = LocalRoot([32]byte{1}), StaticRoot("file", [32]byte{2}), StaticRoot("file", [32]byte{3})
	s3Key, appKey       = Key{"111111111111", S3Key}, Key{"111111111111", "app"}
	dataKey, binding    = bytes.Repeat([]byte{7}, 32), []byte("binding")
)

func gateway(records objects.Records, roots ...Root) *Keyring {
	return New(Config{Records: records, Roots: func() []Root { return roots }})
}

func seal(t testing.TB, r *Keyring, key Key) []byte {
	t.Helper()
	sealed, err := r.Seal(t.Context(), key, dataKey, binding)
	require.NoError(t, err)
	return sealed
}

func requireOpens(t *testing.T, r *Keyring, all ...[]byte) {
	t.Helper()
	for _, sealed := range all {
		plain, err := r.Open(t.Context(), sealed, binding)
		require.NoError(t, err)
		require.Equal(t, dataKey, plain)
	}
}

func errOf[T any](_ T, err error) error { return err }

func versionOf(sealed []byte) []byte { return sealed[1 : 1+idSize] }

// remoteRoot counts its calls, and can fail.
type remoteRoot struct {
	Root
	id    string
	opens atomic.Int32
	down  atomic.Bool
}

func (r *remoteRoot) ID() string { return r.id }

func (r *remoteRoot) Open(ctx context.Context, sealed []byte) ([]byte, error) {
	if r.opens.Add(1); r.down.Load() {
		return nil, errors.New("it is sealed")
	}
	return r.Root.Open(ctx, sealed)
}

func TestLifeOfAKeyOnTwoGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, db := t.Context(), newStore()
		a, b := gateway(db, local), gateway(db, local)
		require.ErrorIs(t, errOf(b.Seal(ctx, appKey, nil, nil)), ErrNotFound)
		require.ErrorIs(t, errOf(b.Rotate(ctx, appKey)), ErrNotFound)
		require.ErrorIs(t, errOf(a.Create(ctx, Key{"1", "aws/x"})), ErrInvalidName)
		require.NoError(t, errOf(a.Create(ctx, appKey)))
		first := seal(t, b, appKey)
		require.Len(t, first, len(dataKey)+49)
		require.NotEqual(t, first, seal(t, b, appKey))
		require.ErrorIs(t, errOf(b.Create(ctx, appKey)), ErrExists)
		require.ErrorIs(t, errOf(b.Seal(ctx, Key{"222222222222", appKey.Name}, nil, nil)), ErrNotFound)

		require.NoError(t, errOf(a.Rotate(ctx, appKey)))
		second := seal(t, a, appKey)
		require.NotEqual(t, versionOf(first), versionOf(second))
		requireOpens(t, b, first, second)

		require.NoError(t, errOf(a.SetDisabled(ctx, appKey, true)))
		require.ErrorIs(t, errOf(a.Open(ctx, first, binding)), ErrDisabled)
		created := now()
		time.Sleep(staleAfter)
		require.ErrorIs(t, errOf(b.Open(ctx, first, binding)), ErrDisabled)
		require.ErrorIs(t, errOf(b.Seal(ctx, appKey, nil, nil)), ErrDisabled)
		require.Equal(t, []Info{{appKey, 2, created, created, true}}, must(b.List(ctx)))

		require.NoError(t, errOf(a.SetDisabled(ctx, appKey, false)))
		requireOpens(t, b, first, second)
	})
}

func TestGatewaysRaceForTheFirstKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := newStore()
		db.delay = time.Millisecond // all read before any commits
		sealed := make([][]byte, 24)
		var wg sync.WaitGroup
		for i := range sealed {
			wg.Go(func() {
				var err error
				sealed[i], err = gateway(db, local).Seal(t.Context(), Key{fmt.Sprint(i % 12), DefaultKey}, dataKey, binding)
				assert.NoError(t, err)
			})
		}
		wg.Wait()
		for i := range 12 {
			require.Equal(t, versionOf(sealed[i]), versionOf(sealed[i+12]))
		}
		requireOpens(t, gateway(db, local), sealed...)
	})
}

func TestUnavailableRootKeyWritesNothing(t *testing.T) {
	down := &remoteRoot{Root: fileA, id: fileA.ID()}
	down.down.Store(true)
	for cause, root := range map[string]Root{
		"has only " + local.ID(): local, "has only " + fileB.ID(): fileB, "it is sealed": down,
		"authentication failed": &remoteRoot{Root: fileB, id: fileA.ID()},
	} {
		for _, lost := range []string{"", headName, s3Key.recordName()} {
			ctx, db := t.Context(), newStore()
			sealed := seal(t, gateway(db, fileA), s3Key)
			delete(db.values, lost)
			before, r := db.clone(), gateway(db, root)
			for _, err := range []error{
				errOf(r.Open(ctx, sealed, binding)), errOf(r.Seal(ctx, s3Key, nil, nil)), errOf(r.Seal(ctx, Key{"2", S3Key}, nil, nil)),
				errOf(r.Create(ctx, appKey)), r.Move(ctx, MoveOptions{Again: true}), r.Check(ctx),
			} {
				require.ErrorIs(t, err, ErrUnavailable)
				require.ErrorContains(t, err, fileA.ID())
				require.ErrorContains(t, err, cause)
			}
			require.Equal(t, before.values, db.values)
		}
	}
	db := newStore()
	require.ErrorIs(t, errOf(gateway(db, down, local).Seal(t.Context(), s3Key, nil, nil)), ErrUnavailable, "no fallback to the local key")
	require.Empty(t, db.values)
}

func TestNothingIsWrittenBeforeTheUpgrade(t *testing.T) {
	db := newStore()
	r := gateway(db, local)
	r.cfg.Allowed = func() bool { return false }
	require.ErrorIs(t, errOf(r.Seal(t.Context(), s3Key, nil, nil)), ErrNeedsUpgrade)
	require.ErrorIs(t, r.RewrapLocal(t.Context()), ErrNeedsUpgrade)
	require.Empty(t, db.values)
}

func TestSecretsAreCachedForABoundedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, vault := newStore(), &remoteRoot{Root: fileA, id: fileA.ID()}
		sealed, r := seal(t, gateway(db, fileA), s3Key), gateway(db, vault)
		for range 600 {
			requireOpens(t, r, sealed, seal(t, r, s3Key))
			time.Sleep(time.Second)
		}
		require.EqualValues(t, 10, vault.opens.Load(), "once a minute")

		vault.down.Store(true)
		time.Sleep(4*time.Minute - time.Second)
		requireOpens(t, r, sealed)
		time.Sleep(time.Second)
		for range 100 {
			require.ErrorIs(t, errOf(r.Open(t.Context(), sealed, binding)), ErrUnavailable)
		}
		require.EqualValues(t, 12, vault.opens.Load())

		vault.down.Store(false)
		time.Sleep(retryAfter)
		requireOpens(t, r, sealed)
	})
}

type hangingRoot struct{ Root }

func (hangingRoot) Seal(ctx context.Context, _ []byte) ([]byte, error) {
	return nil, errors.Join(stage.Sleep(ctx, 5*time.Second), errors.New("no response"))
}

func TestFirstUsesDoNotQueueBehindAHangingRootKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := gateway(newStore(), hangingRoot{fileA}), time.Now()
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() { assert.ErrorIs(t, errOf(r.Seal(t.Context(), s3Key, nil, nil)), ErrUnavailable) })
		}
		wg.Wait()
		require.Equal(t, loadTimeout, time.Since(began))
	})
}

func TestRecordsOutliveTheSystemTabletForTheGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := newStore()
		r := gateway(db, local)
		sealed := seal(t, r, s3Key)
		db.delay = time.Hour
		time.Sleep(staleAfter)
		began := time.Now()
		requireOpens(t, r, sealed, sealed, sealed)
		require.Equal(t, staleWait, time.Since(began))
		time.Sleep(settings.DefaultGrace)
		require.ErrorIs(t, errOf(r.Open(t.Context(), sealed, binding)), context.DeadlineExceeded)
	})
}

func TestAlteredDataKeysAreDetected(t *testing.T) {
	r := gateway(newStore(), local)
	sealed := seal(t, r, s3Key)
	require.ErrorIs(t, errOf(r.Open(t.Context(), sealed, nil)), ErrAltered)
	for i := range sealed {
		flipped := bytes.Clone(sealed)
		flipped[i] ^= 1
		require.Error(t, errOf(r.Open(t.Context(), flipped, binding)))
		require.ErrorIs(t, errOf(r.Open(t.Context(), sealed[:i], binding)), ErrAltered)
	}
}

func TestParse(t *testing.T) {
	for id, name := range map[string]string{
		"": DefaultKey, "alias/aws/s3": DefaultKey, "app": "app", "alias/a/b": "a/b", "arn:aws:kms:my-key": "my-key",
		"arn:aws:kms:eu-1:1:key/app": "app", "arn:aws:kms::1:alias/app": "app",
	} {
		require.Equal(t, Key{"1", name}, must(Parse("1", id)), id)
	}
	require.ErrorIs(t, errOf(Parse("1", Key{"2", "app"}.ARN("r"))), ErrForeign)
	for _, id := range []string{S3Key, "alias/", "arn:aws:kms:", "a b", "../2/app", "app\n", "arn:aws:s3:::app"} {
		require.ErrorIs(t, errOf(Parse("1", id)), ErrInvalidName, id)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("arn:aws:kms:r:1:key/alias/key/a")
	f.Fuzz(func(t *testing.T, id string) {
		if key, err := Parse("1", id); err == nil {
			require.Equal(t, Key{"1", key.Name}, must(Parse("1", key.ARN("r"))))
		}
	})
}

func BenchmarkSealAndOpen(b *testing.B) {
	r := gateway(newStore(), local)
	b.ReportAllocs()
	for ctx := b.Context(); b.Loop(); {
		must(r.Open(ctx, must(r.Seal(ctx, s3Key, dataKey, binding)), binding))
	}
}
