package objects

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var textSamples = map[string]preview{
	"Größe €":                       {Text: "Größe €"},
	"\ufeffGröße":                   {Text: "Größe"},
	"Größe \xff":                    {Text: "Größe \ufffd"},
	"Gr\xf6\xdfe;\x80":              {Text: "Größe;€", IsGuessed: true},
	"caf\xe9":                       {Text: "café", IsGuessed: true},
	"\xff\xfeG\x00\xf6\x00\x16\x04": {Text: "GöЖ"},
	"\xfe\xff\x00G\x00\xf6\x04\x16": {Text: "GöЖ"},
	"\xff\xfe\x00\x00":              {},
	"\x7fELF\x02\x01\xe9":           {},
}

func TestTextsAreDecoded(t *testing.T) {
	for raw, want := range textSamples {
		assert.Equal(t, want, decodeText([]byte(raw)), "%q", raw)
	}
	cut := (strings.Repeat("a", maxText-1) + "ü")[:maxText]
	require.False(t, decodeText([]byte(cut)).IsGuessed)
}

func FuzzAPreviewIsValidText(f *testing.F) {
	for raw := range textSamples {
		f.Add([]byte(raw))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		text := decodeText(raw).Text
		require.True(t, utf8.ValidString(text) && !strings.Contains(text, "\x00"))
	})
}
