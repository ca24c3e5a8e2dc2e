package target

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzAnAddressShowsOnlyItsHost(f *testing.F) {
	f.Add("p@ss/word", "hooks/T0#1", "a&b=%zz")
	f.Add("", "", "")
	f.Fuzz(func(t *testing.T, password, path, token string) {
		u := url.URL{Scheme: "https", User: url.UserPassword("u", password), Host: "hook.invalid", Path: "/" + path, RawQuery: "t=" + url.QueryEscape(token)}
		hook := Target{Kind: Webhook, Options: map[string]string{"endpoint": u.String()}}
		require.Equal(t, "https://***@hook.invalid/***", hook.Address())
		require.NotContains(t, hook.Scrub("POST "+u.String()), u.RawQuery)
	})
}
