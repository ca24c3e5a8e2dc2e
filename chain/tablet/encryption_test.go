package tablet_test

import (
	"bytes"
	"crypto/md5"
	"testing"

	"github.com/stretchr/testify/require"

	. "catena/chain/tablet"
)

// encryption returns the command that encrypts the only blob of k, which has the given size.
func (w *world) encryption(blob int, size int64) Command {
	stored := EncryptedSize(size)
	c := w.conversion("k", 0, size, extents(blob, 32, uint32(stored/32)))
	a := c.Action.(*Convert)
	a.Envelope = &Envelope{Mode: 1, Key: []byte("object key"), Unencrypted: 7}
	a.Layout.Ciphertext = &Ciphertext{Size: stored, Key: []byte("data key")}
	return c
}

func TestHeadEncryptsAVersionOnce(t *testing.T) {
	w := newWorld(t)
	w.mustOK(w.cmd("k", chunked(1, 2)))
	before := w.object("k")
	for name, spoil := range map[string]func(*Convert){
		"no object key": func(a *Convert) { a.Envelope.Key = nil },
		"no blob":       func(a *Convert) { a.Layout, a.Manifest = Layout{}, nil },
		"no bytes":      func(a *Convert) { a.Layout, a.Manifest, a.Size = Layout{}, nil, 0 },
		"plaintext":     func(a *Convert) { a.Layout, a.Manifest = chunked(2, 2).Object.Layout, nil },
		"other length":  func(a *Convert) { a.Layout.Ciphertext.Size++; a.Manifest.Extents[0].Length++ },
	} {
		c := w.encryption(2, before.Size)
		spoil(c.Action.(*Convert))
		require.Equal(t, RefusedInvalid, w.do(c).Status, name)
	}
	w.mustOK(w.encryption(2, before.Size))
	require.Equal(t, CompareFailed, w.do(w.encryption(3, before.Size)).Status)
	after := w.object("k")
	require.True(t, after.Meta.IsEncrypted())
	require.Equal(t, before.Rev, after.Rev)
	require.Zero(t, w.codingUsage())

	w.mustOK(w.cmd("k", &SetCode{Code: code}))
	require.Equal(t, RefusedInvalid, w.do(w.conversion("k", 0, before.Size, coded(extents(4, 2, mib)))).Status, "a conversion to plaintext")
}

// encryptPart encrypts a part of 1 MiB of k.
func (w *world) encryptPart(number int) {
	c := w.encryption(10+number, mib)
	c.Action.(*Convert).Part = uint32(number)
	w.mustOK(c)
}

// worldWithTwoParts has the unencrypted object k, whose ETag confirms its parts.
func worldWithTwoParts(t *testing.T) *world {
	w := newWorld(t)
	w.upload("k", 1)
	first, second, done := part(1, 1, 2, 1), part(1, 2, 3, 1), complete(1, 2*mib, 1, 2, 2, 3)
	sum := md5.Sum(append(first.Part.MD5[:], second.Part.MD5[:]...))
	done.Object.ETag = MultipartETag(sum[:], 2)
	for _, a := range []Action{first, second, done} {
		w.mustOK(w.cmd("k", a))
	}
	return w
}

func TestAuditAndSalvageAcceptEncryptedRows(t *testing.T) {
	w := worldWithTwoParts(t)
	small := inline(4, string(make([]byte, EncryptedSize(MaxInline))))
	small.Object.Size, small.Object.Meta.Envelope = MaxInline, &Envelope{Mode: 1, Key: []byte("object key")}
	small.Object.Layout.Ciphertext = &Ciphertext{Size: EncryptedSize(MaxInline), Key: []byte("data key")}
	w.mustOK(w.cmd("small", small))
	for number := 1; number <= 2; number++ {
		w.encryptPart(number)
		require.Empty(t, w.defects())
		for _, isCertain := range []bool{true, false} {
			want := []Result{w.ask("k", AskObject{Bytes: true}), w.ask("small", AskObject{Bytes: true})}
			w.salvage(true, func([]byte) bool { return isCertain })
			require.Equal(t, want, []Result{w.ask("k", AskObject{Bytes: true}), w.ask("small", AskObject{Bytes: true})})
		}
	}
}

// Encryption keeps the ETag, which therefore cannot reveal a row from before it.
func TestSalvageListsAVersionThatLostAStepOfItsEncryption(t *testing.T) {
	for _, kind := range []byte{kindCurrent, kindPart} {
		w := worldWithTwoParts(t)
		row := w.rowOf(kind, "k")
		old, _, err := w.Rows.Get(row)
		require.NoError(t, err)
		w.encryptPart(1)
		w.encryptPart(2)
		w.Rows.Put(row, old, false)
		require.True(t, w.salvage(true, func(r []byte) bool { return !bytes.Equal(r, row) })["k"].Incomplete, kind)
		require.Zero(t, w.rows(kindCurrent))
	}
}
