package anonymous

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"catena/s3api/policy"
)

func TestFoldersKeepOtherStatements(t *testing.T) {
	for other := range others {
		before := `{"Version":"2012-10-17","Id":"mine","Statement":[` + other + `]}`
		want, err := Inspect(before, "site")
		require.NoError(t, err)
		text := before
		for _, folder := range []string{"a/b/", "a/", "a/"} {
			text, err = PublishFolder(text, "site", folder)
			require.NoError(t, err)
		}
		got, err := Inspect(text, "site")
		require.NoError(t, err)
		require.Equal(t, Exposure{Level: None, Folders: append([]string{"a/", "a/b/"}, want.Folders...), Others: want.Others}, got)
		text, err = UnpublishFolder(text, "site", "a/")
		require.NoError(t, err)
		withoutBrackets := strings.NewReplacer("[", "", "]", "").Replace
		require.Equal(t, withoutBrackets(before), withoutBrackets(text))
	}
}

func TestMakePrivateRemovesWhatInspectShows(t *testing.T) {
	for other, isPublic := range others {
		before := `{"Statement":[` + other + `]}`
		e, err := Inspect(before, "site")
		require.NoError(t, err)
		require.Equal(t, isPublic, !e.IsPrivate(), other)
		text, err := MakePrivate(before, "site")
		require.NoError(t, err)
		require.Equal(t, map[bool]string{false: before}[isPublic], text)
	}
}

func TestAnOldPolicyKeepsItsMeaning(t *testing.T) {
	const old = `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::site/${aws:username}"}}`
	_, err := PublishFolder(old, "site", "a*/")
	require.ErrorContains(t, err, "Version 2012-10-17")
	text, err := PublishFolder(old, "site", "a/")
	require.NoError(t, err)
	require.NotContains(t, text, "Version")
}

// The gateway's parser must read any folder as plain text.
func FuzzFolders(f *testing.F) {
	for _, name := range []string{"a", "*", "a?", "${aws:username}", "$*", "${*}", "$${", " a\n\"<"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if !utf8.ValidString(name) || len(name) > 100 {
			return
		}
		folder := name + "/"
		text, err := PublishFolder("", "site", folder)
		require.NoError(t, err)
		e, err := Inspect(text, "site")
		require.NoError(t, err)
		require.Equal(t, Exposure{Level: None, Folders: []string{folder}}, e)
		p, err := policy.Parse(text, policy.BucketPolicy)
		require.NoError(t, err)
		require.Equal(t, []string{"site/" + folder}, p.Folders(policy.Keys{}))
	})
}
