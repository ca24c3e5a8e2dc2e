package mcclient

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzHostVariableKeepsTheKeys(f *testing.F) {
	f.Add("root", "p@ss/w%rd#?", "")
	f.Add("", "", "token:with@colon")
	f.Fuzz(func(t *testing.T, access, secret, token string) {
		parseHostVariable(access) // it accepts any text
		if strings.Contains(access+secret, ":") {
			t.Skip("a colon ends a key")
		}
		want := alias{URL: "http://store:9000", AccessKey: access, SecretKey: secret, SessionToken: token, API: "s3v4", Path: "auto"}
		require.Equal(t, want, parseHostVariable("http://"+access+":"+secret+":"+token+"@store:9000"))
	})
}

func FuzzRemoteBucketKeepsTheKeys(f *testing.F) {
	f.Add("root", "p@ss/w:%rd#?")
	f.Fuzz(func(t *testing.T, access, secret string) {
		if strings.Contains(access, ":") || secret == "" {
			t.Skip("a colon ends the access key")
		}
		a, bucket, err := new(client).parseRemoteBucket("https://" + access + ":" + secret + "@store:9000/copy/")
		require.NoError(t, err)
		require.Equal(t, alias{URL: "https://store:9000", AccessKey: access, SecretKey: secret}, a)
		require.Equal(t, "copy", bucket)
	})
}

func FuzzDownloadStaysInItsFolder(f *testing.F) {
	for _, key := range []string{"a/b", "../a", "a/../../b", "up/a", "up", "up/target/../a", "", ".", "a//b"} {
		f.Add(key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		parent := t.TempDir()
		dir := filepath.Join(parent, "target")
		require.NoError(t, os.Mkdir(dir, 0o700))
		require.NoError(t, os.Symlink("..", filepath.Join(dir, "up")))
		if download(dir, key, strings.NewReader("content")) == nil {
			content, err := os.ReadFile(dir + "/" + key)
			require.NoError(t, err)
			require.Equal(t, "content", string(content))
		}
		beside, err := os.ReadDir(parent)
		require.NoError(t, err)
		require.Len(t, beside, 1)
	})
}
