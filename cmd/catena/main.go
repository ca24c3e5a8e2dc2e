package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"catena/cmd/internal/lifecycle"
)

// Exit codes.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
	exitForced = 3
	exitDenied = 4
)

func main() {
	cobra.EnableCommandSorting = false // list commands in the order in which they are added
	env := environment{
		stdout: os.Stdout, stderr: os.Stderr, environ: os.Environ(),
		stdoutIsTerminal: term.IsTerminal(int(os.Stdout.Fd())), stderrIsTerminal: term.IsTerminal(int(os.Stderr.Fd())),
		probe: new(prober).probeDisk,
	}
	os.Exit(run(context.Background(), env, os.Args[1:]))
}

// environment is what a command sees of its process. Tests replace it.
type environment struct {
	stdout, stderr                     io.Writer
	environ                            []string
	stdoutIsTerminal, stderrIsTerminal bool
	// probe is identity.Config.Probe. It is nil in tests, since their binary has no probe command.
	probe func(dir string) error
	// args is the command line without the program; set by run.
	args []string
}

// usageError is an error in the command line or in a setting.
type usageError struct{ err error }

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

// usage wraps err in a usageError. It returns nil if err is nil.
func usage(err error) error {
	if err == nil {
		return nil
	}
	return &usageError{err}
}

// run executes a command line and returns the exit code.
func run(ctx context.Context, env environment, args []string) int {
	env.args = args
	root := newRoot(env)
	root.SetArgs(args)
	root.SetOut(env.stdout)
	root.SetErr(env.stderr)
	err := root.ExecuteContext(ctx)
	var bad *usageError
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, lifecycle.ErrForced):
		return exitForced
	case errors.Is(err, errDenied):
		return exitDenied
	case errors.As(err, &bad):
		printError(env.stderr, err)
		return exitUsage
	}
	printError(env.stderr, err)
	return exitFailed
}

func newRoot(env environment) *cobra.Command {
	root := &cobra.Command{
		Use: "catena", Short: "An S3-compatible object store", DisableFlagsInUseLine: true,
		Long: "Catena is an S3-compatible object store. It keeps several copies of every object, each on its own disk.",
		Example: "  catena server d1 d2 d3      # serve S3 on 127.0.0.1:9000, with a copy of every object in each directory\n" +
			"  eval \"$(catena keys d1)\"    # set the keys for aws and other clients\n" +
			"  catena status --dir d1      # show the stores, and what to do about problems",
		SilenceUsage: true, SilenceErrors: true,
		Args: noSubcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return usage(fmt.Errorf("%w; see %s --help", err, c.CommandPath()))
	})
	addGroup(root, "Run a server:", serverCommand(env), configCommand(env), keysCommand(env), healthcheckCommand(env))
	addGroup(root, "Run a single role in a cluster:", masterCommand(env), objectdCommand(env), s3apiCommand(env))
	addGroup(root, "Operate a running server:", statusCommand(env), tokenCommand(env), factorCommand(env), codingCommand(env), upgradeCommand(env), quarantineCommand(env), forceCommand(env))
	addGroup(root, "Find and repair damage:", scrubCommand(env), fsckCommand(env))
	addGroup(root, "Grow and shrink a cluster:", storeCommand(env), nodeCommand(env), planCommand(env))
	addGroup(root, "Protect the masters' state:", backupCommand(env), restoreCommand(env))
	addGroup(root, "Work with buckets:", duCommand(env), quotaCommand(env), bucketCommand(env), objectCommand(env))
	addGroup(root, "Control access:", accountCommand(env), userCommand(env), groupCommand(env), policyCommand(env), keyCommand(env))
	root.AddCommand(benchCommand(env), versionCommand(env), probeCommand())
	return root
}

// addGroup adds commands that the help lists below a title.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
	}
}

// noSubcommand rejects the argument of a command that has only subcommands. It is none of them.
func noSubcommand(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usage(fmt.Errorf("unknown command %q; see %s --help", args[0], c.CommandPath()))
	}
	return nil
}

// anyNumber is the upper limit for wantArgs if there is none.
const anyNumber = math.MaxInt

// wantArgs requires the number of arguments to be between least and most, inclusive.
func wantArgs(least, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return wrongArgs(c)
		}
		return nil
	}
}

// wrongArgs returns an error that shows the syntax of a subcommand.
func wrongArgs(c *cobra.Command) error {
	return usage(fmt.Errorf("want %s %s; see %s --help", c.Parent().CommandPath(), c.Use, c.CommandPath()))
}

// noArgs rejects any argument.
func noArgs(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usage(fmt.Errorf("%s takes no arguments, got %q; see %s --help", c.Name(), args[0], c.CommandPath()))
	}
	return nil
}
