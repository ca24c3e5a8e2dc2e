package mcclient

import (
	"fmt"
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

func FuzzAPeriodKeepsItsNumberAndUnit(f *testing.F) {
	for _, text := range []string{"30d", "1Y", "007d", "30", "1dy", "-1d"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, unit, err := parsePeriod(text)
		if err == nil {
			require.Regexp(t, fmt.Sprintf("(?i)^0*%d%c$", n, unit[0]), text)
		}
	})
}

func FuzzAPlaceKeepsItsBucketAndKey(f *testing.F) {
	for _, path := range []string{"", "b", "b/", "b/k//l", "/k"} {
		f.Add(path)
	}
	c := &client{hosts: map[string]*host{"s": {name: "s"}}}
	f.Fuzz(func(t *testing.T, path string) {
		p, err := c.parseTarget("s/" + path)
		if err != nil {
			require.Equal(t, "/", path[:1])
			return
		}
		require.Equal(t, "s/"+path, p.String())
		require.Contains(t, []string{p.bucket(), p.bucket() + "/" + p.key()}, path)
	})
}
