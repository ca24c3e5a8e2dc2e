package tablet_test

import (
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
