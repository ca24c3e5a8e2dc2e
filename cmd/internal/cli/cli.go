package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/node/logging"
)

// Exit codes.
const (
	ExitOK     = 0
	ExitFailed = 1
	ExitUsage  = 2
	exitForced = 3
	exitDenied = 4
)

// Env is what a command sees of its process. Tests replace it.
type Env struct {
	// Stdin has the answers to questions. It may be nil.
	Stdin                              io.Reader
	Stdout, Stderr                     io.Writer
	Environ                            input.Env
	StdoutIsTerminal, StderrIsTerminal bool
	// Probe is datadir.Config.Probe. It is nil in tests, since their binary has no probe command.
	Probe func(dir string) error
	// args is the command line without the program; set by run.
	args []string
}

// Warn prints a warning.
func (env Env) Warn(message string) {
	fmt.Fprintln(env.Stderr, "warning:", phrase.Printable(message, ""))
}

// Path expands an argument that is one path.
func (env Env) Path(arg string) (string, error) {
	path, err := env.Environ.Path(arg, env.Warn)
	return path, pathError(arg, err)
}

// Paths expands arguments that are paths.
func (env Env) Paths(args []string) (all []string, err error) {
	for _, arg := range args {
		paths, err := env.Environ.Paths(arg, env.Warn)
		if err != nil {
			return nil, pathError(arg, err)
		}
		all = append(all, paths...)
	}
	return all, nil
}

func pathError(arg string, err error) error {
	if err != nil {
		return Usage(fmt.Errorf("%q is not valid: %w", arg, err))
	}
	return nil
}

// adaptFlags makes the flags of all commands accept the same spellings as the settings.
func adaptFlags(c *cobra.Command, env Env) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if _, ok := f.Annotations[parsedByLoad]; !ok {
			env.Environ.Adapt(f, env.Warn)
		}
	})
	for _, sub := range c.Commands() {
		adaptFlags(sub, env)
	}
}

// usageError is an error in the command line or in a setting.
type usageError struct{ err error }

func (e *usageError) Error() string { return e.err.Error() }

func (e *usageError) Unwrap() error { return e.err }

// Usage wraps err in a usageError. It returns nil if err is nil.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return &usageError{err}
}

// Run executes a command line with the command tree that newRoot returns, and returns the exit code.
func Run(ctx context.Context, newRoot func(Env) *cobra.Command, env Env, args []string) int {
	env.args = args
	root := newRoot(env)
	root.SilenceUsage, root.SilenceErrors = true, true
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error { return Usage(explainFlagError(c, err)) })
	root.SetOut(env.Stdout)
	root.SetErr(env.Stderr)
	root.InitDefaultCompletionCmd()
	subcommand(root, "completion").Args = NoSubcommand
	addHelpCommand(root)
	addAliases(root)
	adaptFlags(root, env)
	err := execute(ctx, root, args)
	var bad *usageError
	switch {
	case err == nil:
		return ExitOK
	case errors.Is(err, rungroup.ErrForced):
		return exitForced
	case errors.Is(err, ErrDenied):
		return exitDenied
	case errors.As(err, &bad):
		printError(env.Stderr, err)
		return ExitUsage
	}
	printError(env.Stderr, err)
	return ExitFailed
}

// execute runs a command line. It looks for an unknown command first: cobra would report the flags of the intended command as
// unknown, or print the help of its parent and succeed.
func execute(ctx context.Context, root *cobra.Command, args []string) error {
	c, word := findCommand(root, args)
	isCompletion := strings.HasPrefix(word, cobra.ShellCompRequestCmd) // cobra adds that command when it runs
	if word != "" && !isCompletion && isUnknownCommand(c, word) {
		return unknownCommand(c, word)
	}
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil || word == "" || !errors.As(err, new(*usageError)) {
		return err
	}
	// A command with both arguments and subcommands takes a mistyped subcommand for an argument.
	return fmt.Errorf("%w%s", err, didYouMean(likelyCommands(c, word)))
}

// NoSubcommand rejects the argument of a command that has only subcommands. It is none of them.
func NoSubcommand(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return unknownCommand(c, args[0])
	}
	return nil
}

// AnyNumber is the upper limit for WantArgs if there is none.
const AnyNumber = math.MaxInt

// WantArgs requires the number of arguments to be between least and most, inclusive.
func WantArgs(least, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return WrongArgs(c)
		}
		return nil
	}
}

// WrongArgs returns an error that shows the syntax of a subcommand.
func WrongArgs(c *cobra.Command) error {
	return Usage(fmt.Errorf("want %s %s; see %s --help", c.Parent().CommandPath(), c.Use, c.CommandPath()))
}

// NoArgs rejects any argument.
func NoArgs(c *cobra.Command, args []string) error {
	if c.HasSubCommands() {
		return NoSubcommand(c, args)
	}
	if len(args) > 0 {
		return Usage(fmt.Errorf("%s takes no arguments, got %q; see %s --help", c.Name(), args[0], c.CommandPath()))
	}
	return nil
}

// printError prints the error of a command. It gives up after flushTime, so that the process ends even if
// nobody reads standard error.
func printError(w io.Writer, err error) {
	q := logging.NewQueue(w, nil) // a single line is never dropped
	fmt.Fprintf(q, "catena: %s\n", phrase.Printable(err.Error(), "\n\t"))
	q.Close()
}

// ErrDenied selects exitDenied. The command has already printed the reason.
var ErrDenied = errors.New("the request would be denied")
