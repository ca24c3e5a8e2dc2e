package pki

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestEveryTypoIsDetected(t *testing.T) {
	text, err := found(t).NewToken(time.Hour, chain.AllRoles)
	require.NoError(t, err)
	require.Regexp(t, `^[a-z0-9]+$`, text)
	for i := range text {
		other := "a"
		if text[i] == 'a' {
			other = "b"
		}
		for _, typo := range []string{text[:i], text[:i] + other + text[i+1:], text[:i] + text[i+1:], text + other} {
			_, err := ParseToken(typo)
			require.Equal(t, ErrTokenMalformed, err)
		}
	}
}

func TestNewTokenErrors(t *testing.T) {
	c := found(t)
	_, err := c.NewToken(0, chain.AllRoles)
	require.ErrorContains(t, err, "lifetime")
	_, err = c.NewToken(time.Hour, 0)
	require.ErrorContains(t, err, "roles")
	_, err = issued(t, c, 2, chain.AllRoles, time.Now()).NewToken(time.Hour, chain.AllRoles)
	require.ErrorIs(t, err, ErrNoCAKey)
}

func TestFormattingRevealsNoSecret(t *testing.T) {
	c := found(t)
	token := newToken(t, c, chain.AllRoles)
	var out bytes.Buffer
	for _, v := range []any{token, struct{ hidden Token }{token}, c} {
		fmt.Fprintf(&out, "%v %+v %#v %d %x", v, v, v, v, v)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("value", "v", v)
	}
	for _, secret := range [][]byte{token.secret(), c.current.Load().key.Seed(), c.current.Load().ca.key.Seed()} {
		require.NotContains(t, out.String(), fmt.Sprintf("%x", secret))
		require.NotContains(t, out.String(), strings.Trim(fmt.Sprint(secret), "[]"))
	}
}
