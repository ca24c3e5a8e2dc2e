package web

import (
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
)

func TestASealedValueHasOneNameClusterAndLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got string
		text := cookies{}.seal("a", "value", time.Now().Add(time.Hour))
		require.True(t, cookies{}.open("a", text, &got))
		require.Equal(t, "value", got)
		require.False(t, cookies{}.open("b", text, &got))
		require.False(t, cookies{[32]byte{1}}.open("a", text, &got))
		time.Sleep(time.Hour)
		require.False(t, cookies{}.open("a", text, &got))
	})
}

func FuzzOpen(f *testing.F) {
	valid := cookies{}.seal("a", "value", time.Now().Add(time.Hour))
	for _, text := range []string{"", ".", valid, valid[1:], valid[:40]} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var got string
		opened := cookies{}.open("a", text, &got)
		require.Equal(t, opened, got == "value")
	})
}

func TestTheLongestSessionFitsInCookies(t *testing.T) {
	w := httptest.NewRecorder()
	r := &Request{Request: httptest.NewRequest("GET", "/", nil), W: w, console: &Console{}}
	want := session{strings.Repeat("k", 128), strings.Repeat("t", iam.MaxTokenLength), strings.Repeat("s", 24), strings.Repeat("o", 21), strings.Repeat("<", 64)}
	r.SetSealed(sessionCookie, want, time.Hour)
	for _, c := range w.Result().Cookies() {
		require.Less(t, len(c.String()), 4096)
		r.AddCookie(c)
	}
	var got session
	require.True(t, r.readSealed(sessionCookie, &got))
	require.Equal(t, want, got)
}
