package logging

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
)

func TestLogFormat(t *testing.T) {
	for _, tt := range []struct {
		format   string
		terminal bool
		json     bool
	}{{"auto", true, false}, {"auto", false, true}, {"text", false, false}, {"json", true, true}} {
		var b bytes.Buffer
		c := config.Default()
		c.LogFormat, c.LogLevel = tt.format, "warn"
		log, err := newLogger(&b, tt.terminal, c)
		require.NoError(t, err)
		log.Info("hidden")
		log.Warn("seen", "a", 1)
		require.NotContains(t, b.String(), "hidden")
		require.Equal(t, tt.json, json.Valid(b.Bytes()), b.String())
	}
}

// Regression: JSON logs contained U+0080 to U+009F as they are. A terminal may take U+009B as the start of an
// escape sequence.
func TestJSONLogsEscapeControlCharacters(t *testing.T) {
	const value = "a\u009b31m\x7f\u0080é\u00a0\x1b"
	var b bytes.Buffer
	c := config.Default()
	c.LogFormat = "json"
	log, err := newLogger(&b, false, c)
	require.NoError(t, err)
	log.With("with", value).Info(value, slog.Group("g", "err", errors.New(value)))
	require.Equal(t, 3, strings.Count(b.String(), `"a\u009b31m\u007f\u0080é`+"\u00a0"+`\u001b"`), b.String())
	var back struct{ Msg string }
	require.NoError(t, json.Unmarshal(b.Bytes(), &back))
	require.Equal(t, value, back.Msg)
}

// TestLogsEscapeControlCharacters has keys that would change the title or the colors of the terminal.
func TestLogsEscapeControlCharacters(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		for value, want := range map[string]string{
			"\x1b]0;title\a":      `"\x1b]0;title\a"`,
			"a \x1b[31mb":         `"a \x1b[31mb"`,
			`a \x1b[31mb`:         `"a \\x1b[31mb"`, // tint turns this into an escape sequence
			"\u009b31m\xff\x9b1m": `"\u009b31m\xff\x9b1m"`,
			"a\nb":                `"a\nb"`,
			"a/b":                 "a/b",
		} {
			var b bytes.Buffer
			c := config.Default()
			c.LogFormat = "text"
			log, err := newLogger(&b, terminal, c)
			require.NoError(t, err)
			log.With("with", value).Info("seen\x1b[31m", "key", value, slog.Group("g", "err", errors.New(value)))
			line := b.String()
			require.Equal(t, 3, strings.Count(line, want+" ")+strings.Count(line, want+"\n"), line)
			line = regexp.MustCompile(`\x1b\[(0|2|92)m`).ReplaceAllString(line, "") // the colors of tint
			require.False(t, strings.ContainsFunc(strings.TrimSuffix(line, "\n"), unicode.IsControl), "%q", line)
		}
	}
}

// tracedError formats itself like the errors of Pebble.
type tracedError struct{ error }

func (e tracedError) Format(f fmt.State, _ rune) {
	fmt.Fprint(f, e.Error())
	if f.Flag('+') {
		fmt.Fprint(f, " stack trace")
	}
}

func TestTextLogOmitsStackTraces(t *testing.T) {
	var b strings.Builder
	log, err := newLogger(&b, true, config.Default())
	require.NoError(t, err)
	log.Warn("failed", "err", tracedError{os.ErrClosed})
	require.Contains(t, b.String(), `"file already closed"`)
}
