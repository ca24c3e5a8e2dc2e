package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"catena/cmd/internal/node/config"
)

// parsedByLoad is the annotation of flags whose texts config.Load parses.
const parsedByLoad = "setting"

// Settings are the flags of a command that uses package config.
type Settings struct {
	env     Env
	command *cobra.Command
	flags   *config.Flags
	file    string
	// Show, if set, prints the settings in effect, even if the command line has an unknown flag.
	Show func(config.Loaded) error
	// WithoutSecret and Adapter are as in config.Input.
	WithoutSecret bool
	Adapter       config.Adapter
}

// AddSettings adds flags to a command for the named settings, or for all if none is named.
func AddSettings(c *cobra.Command, env Env, only ...string) *Settings {
	s := &Settings{env: env, command: c}
	flags, specs := config.NewFlags(only...)
	s.flags = flags
	for _, spec := range specs {
		f := c.Flags().VarPF(spec.Value, spec.Name, "", spec.Usage)
		f.Annotations = map[string][]string{parsedByLoad: nil}
		if spec.Bool {
			f.NoOptDefVal = "true"
		}
	}
	c.Flags().StringVar(&s.file, "config", "", "YAML `file` with settings [$"+config.ConfigEnv+"]")
	c.Flag("config").Annotations = map[string][]string{parsedByLoad: nil}
	c.Flags().SortFlags = false
	c.SetFlagErrorFunc(s.flagErrors)
	return s
}

// flagErrors returns all problems of the command line, the environment and the file. first is
// the error of pflag, which stops at the first problem.
func (s *Settings) flagErrors(c *cobra.Command, first error) error {
	known, problems := s.splitFlags(c)
	if len(problems) == 0 {
		problems = append(problems, first)
	}
	for i, p := range problems {
		problems[i] = explainFlagError(c, p)
	}
	s.flags.Reset()
	if err := c.Flags().Parse(known); err == nil {
		l, err := s.Load(c.Flags().Args())
		problems = append(problems, err)
		if s.Show != nil {
			problems = append(problems, s.Show(l))
		}
	}
	return Usage(errors.Join(problems...))
}

// splitFlags separates the flags that the command has from unknown ones, which it returns as
// problems. What follows an unknown flag counts as an argument.
//
// pflag (1.0.10) cannot report all unknown flags. It stops at the first, and its error does not
// tell where to continue. With ParseErrorsAllowlist.UnknownFlags it silently drops them all,
// together with the argument after each, which is more often a directory than a value here.
func (s *Settings) splitFlags(c *cobra.Command) (known []string, problems []error) {
	args := s.env.args[slices.Index(s.env.args, c.CalledAs())+1:]
	for i := 0; i < len(args); i++ {
		a := args[i]
		name, isLong := strings.CutPrefix(a, "--")
		name, _, hasValue := strings.Cut(name, "=")
		switch f := c.Flags().Lookup(name); {
		case a == "--":
			return append(known, args[i:]...), problems
		case !isLong && len(a) > 1 && a[0] == '-' && (len(a) > 2 || c.Flags().ShorthandLookup(a[1:]) == nil):
			problems = append(problems, unknownFlag(c, name)) // without its value, which may be a token
		case !isLong:
			known = append(known, a)
		case f == nil:
			problems = append(problems, unknownFlag(c, "--"+name))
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

func unknownFlag(c *cobra.Command, flag string) error {
	return fmt.Errorf("unknown flag: %s%s", flag, didYouMean(likelyFlags(c, strings.TrimLeft(flag, "-"))))
}

// Load merges flags, environment, file and defaults.
func (s *Settings) Load(dirs []string) (config.Loaded, error) {
	l, err := config.Load(config.Input{
		Flags: s.flags, Dirs: dirs, File: s.file, Environ: s.env.Environ, UserID: os.Geteuid(), OwnsDir: ownsDir, Probe: s.env.Probe,
		WithoutSecret: s.WithoutSecret, Adapter: s.Adapter,
	})
	warnings, errs := config.CheckStrayWords(s.env.args, dirs, func(name string) bool {
		f := s.command.Flag(name)
		return f != nil && f.NoOptDefVal != ""
	})
	l.Warnings = append(l.Warnings, warnings...)
	return l, errors.Join(append(errs, err)...)
}

// ownsDir reports whether a directory belongs to the user of this process.
func ownsDir(dir string) bool {
	var st unix.Stat_t
	return unix.Stat(dir, &st) == nil && int(st.Uid) == os.Geteuid()
}
