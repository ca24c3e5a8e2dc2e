package logging

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lmittmann/tint"

	"catena/cmd/internal/node/config"
)

// newLogger returns a logger to w. By default it writes text to a terminal and
// JSON otherwise.
func newLogger(w io.Writer, isTerminal bool, c config.Config) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(c.LogLevel)); err != nil {
		return nil, fmt.Errorf("log-level: %w", err)
	}
	if c.LogFormat == "json" || c.LogFormat == "auto" && !isTerminal {
		return slog.New(slog.NewJSONHandler(JSONEscaper{w}, &slog.HandlerOptions{Level: level})), nil
	}
	return slog.New(tint.NewTextHandler(w, &tint.Options{
		Level: level, NoColor: !isTerminal, TimeFormat: "15:04:05.000", ReplaceAttr: escapeControls,
	})), nil
}

// JSONEscaper escapes the control characters in JSON that slog writes as they are: U+007F to U+009F. Some
// terminals interpret them, and they can come from clients.
type JSONEscaper struct{ W io.Writer }

// Write implements io.Writer. line has complete JSON values.
func (e JSONEscaper) Write(line []byte) (int, error) {
	isControl := func(r rune) bool { return r >= 0x7f && r <= 0x9f }
	if !bytes.ContainsFunc(line, isControl) {
		return e.W.Write(line)
	}
	var out []byte
	for _, r := range string(line) {
		if isControl(r) {
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	_, err := e.W.Write(out)
	return len(line), err
}

// escapeControls makes tint escape control characters in values, which can come from clients. tint
// writes escape sequences in a string to the terminal, or drops them, but it quotes bytes correctly.
// It never quotes the message.
func escapeControls(_ []string, a slog.Attr) slog.Attr {
	if k := a.Value.Kind(); k != slog.KindString && k != slog.KindAny {
		return a
	}
	s := a.Value.String()
	if _, ok := a.Value.Any().(error); ok {
		a.Value = slog.StringValue(s) // tint would use %+v, which adds a stack trace to Pebble's errors
	}
	switch {
	case a.Key == slog.MessageKey:
		a.Value = slog.StringValue(strings.Map(func(r rune) rune {
			if unicode.IsControl(r) && r != '\n' && r != '\t' {
				return utf8.RuneError
			}
			return r
		}, s))
	case strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError || r == '\\' }):
		a.Value = slog.AnyValue([]byte(s))
	}
	return a
}
