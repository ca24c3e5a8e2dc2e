package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lmittmann/tint"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"catena/cmd/internal/config"
)

// settings are the flags of a command that uses package config.
type settings struct {
	env   environment
	flags *config.Flags
	file  string
	// show, if set, prints the settings in effect, even if the command line has an unknown flag.
	show func(config.Loaded) error
}

// addSettings adds flags to a command for the named settings, or for all if none is named.
func addSettings(c *cobra.Command, env environment, only ...string) *settings {
	s := &settings{env: env}
	flags, specs := config.NewFlags(only...)
	s.flags = flags
	for _, spec := range specs {
		f := c.Flags().VarPF(spec.Value, spec.Name, "", spec.Usage)
		if spec.Bool {
			f.NoOptDefVal = "true"
		}
	}
	c.Flags().StringVar(&s.file, "config", "", "YAML `file` with settings [$"+config.ConfigEnv+"]")
	c.Flags().SortFlags = false
	c.SetFlagErrorFunc(s.flagErrors)
	return s
}

// flagErrors returns all problems of the command line, the environment and the file. first is
// the error of pflag, which stops at the first problem.
func (s *settings) flagErrors(c *cobra.Command, first error) error {
	known, problems := s.splitFlags(c)
	if len(problems) == 0 {
		problems = append(problems, first)
	}
	for i, p := range problems {
		problems[i] = fmt.Errorf("%w; see %s --help", p, c.CommandPath())
	}
	s.flags.Reset()
	if err := c.Flags().Parse(known); err == nil {
		l, err := s.load(c.Flags().Args())
		problems = append(problems, err)
		if s.show != nil {
			problems = append(problems, s.show(l))
		}
	}
	return usage(errors.Join(problems...))
}

// splitFlags separates the flags that the command has from unknown ones, which it returns as
// problems. What follows an unknown flag counts as an argument.
//
// pflag (1.0.10) cannot report all unknown flags. It stops at the first, and its error does not
// tell where to continue. With ParseErrorsAllowlist.UnknownFlags it silently drops them all,
// together with the argument after each, which is more often a directory than a value here.
func (s *settings) splitFlags(c *cobra.Command) (known []string, problems []error) {
	args := s.env.args[slices.Index(s.env.args, c.Name())+1:]
	for i := 0; i < len(args); i++ {
		a := args[i]
		name, isLong := strings.CutPrefix(a, "--")
		name, _, hasValue := strings.Cut(name, "=")
		switch f := c.Flags().Lookup(name); {
		case a == "--":
			return append(known, args[i:]...), problems
		case !isLong && len(a) > 1 && a[0] == '-' && a != "-h":
			problems = append(problems, fmt.Errorf("unknown flag: %s", name)) // without its value, which may be a token
		case !isLong:
			known = append(known, a)
		case f == nil:
			problems = append(problems, fmt.Errorf("unknown flag: --%s", name))
		case f.NoOptDefVal != "" || hasValue:
			known = append(known, a)
		case i+1 == len(args):
			problems = append(problems, fmt.Errorf("flag needs an argument: --%s", name))
		default:
			known = append(known, a, args[i+1])
			i++
		}
	}
	return known, problems
}

// load merges flags, environment, file and defaults.
func (s *settings) load(dirs []string) (config.Loaded, error) {
	return config.Load(config.Input{Flags: s.flags, Dirs: dirs, File: s.file, Environ: s.env.environ, UserID: os.Geteuid(), OwnsDir: ownsDir})
}

// ownsDir reports whether a directory belongs to the user of this process.
func ownsDir(dir string) bool {
	var st unix.Stat_t
	return unix.Stat(dir, &st) == nil && int(st.Uid) == os.Geteuid()
}

// newLogger returns a logger to standard error. By default it writes text to a terminal and
// JSON otherwise.
func newLogger(env environment, c config.Config) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(c.LogLevel)); err != nil {
		return nil, fmt.Errorf("log-level: %w", err)
	}
	if c.LogFormat == "json" || c.LogFormat == "auto" && !env.stderrIsTerminal {
		return slog.New(slog.NewJSONHandler(jsonEscaper{env.stderr}, &slog.HandlerOptions{Level: level})), nil
	}
	return slog.New(tint.NewTextHandler(env.stderr, &tint.Options{
		Level: level, NoColor: !env.stderrIsTerminal, TimeFormat: "15:04:05.000", ReplaceAttr: escapeControls,
	})), nil
}

// jsonEscaper escapes the control characters in JSON that slog writes as they are: U+007F to U+009F. Some
// terminals interpret them, and they can come from clients.
type jsonEscaper struct{ w io.Writer }

// Write implements io.Writer. line has complete JSON values.
func (e jsonEscaper) Write(line []byte) (int, error) {
	isControl := func(r rune) bool { return r >= 0x7f && r <= 0x9f }
	if !bytes.ContainsFunc(line, isControl) {
		return e.w.Write(line)
	}
	var out []byte
	for _, r := range string(line) {
		if isControl(r) {
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	_, err := e.w.Write(out)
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

func configCommand(env environment) *cobra.Command {
	var s *settings
	c := &cobra.Command{
		Use: "config [DIR...]", Short: "Print the settings in effect and their sources",
		Long: "Print the settings that `catena server` would use with the same flags, environment and file.\n" +
			"The output is a YAML file for --config, with the source of each setting in a comment and secrets masked.\n" +
			"If there are problems, all of them go to standard error and the exit code is 2.",
		RunE: func(_ *cobra.Command, args []string) error {
			l, err := s.load(args)
			if perr := s.show(l); perr != nil {
				return perr
			}
			return usage(err)
		},
	}
	s = addSettings(c, env)
	out := addOutput(c, env)
	s.show = func(l config.Loaded) error {
		for _, w := range l.Warnings {
			fmt.Fprintln(env.stderr, "warning:", w)
		}
		for i, d := range l.Dirs { // the file may be used from elsewhere
			if abs, err := filepath.Abs(d); err == nil && d != "" {
				l.Dirs[i] = abs
			}
		}
		if out.asJSON {
			return printJSON(env.stdout, l.Effective())
		}
		return l.Print(env.stdout)
	}
	return c
}
