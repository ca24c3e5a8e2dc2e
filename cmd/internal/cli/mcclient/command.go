package mcclient

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"catena/cmd/internal/base/buildinfo"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
)

// Arguments returns the command line for catena. A program that is called by the name mc runs `catena mc`.
func Arguments(argv []string) []string {
	if filepath.Base(argv[0]) == "mc" {
		return append([]string{"mc"}, argv[1:]...)
	}
	return argv[1:]
}

const jsonUsage = "print a line of JSON for each result"

// Command returns `catena mc`. It parses its arguments with a tree of its own, so that catena's spellings of flags do not apply.
func Command(env cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "mc COMMAND", Short: "Run the commands of MinIO's client that setup scripts use", DisableFlagParsing: true,
		Long: "Run the commands of MinIO's client that setup scripts and health checks use. `catena mc --help` lists them.\n" +
			"A link to catena with the name mc does the same.",
		RunE: func(outer *cobra.Command, args []string) error {
			c := &client{env: env, ctx: outer.Context(), stdin: outer.InOrStdin(), hosts: map[string]*host{}, config: configuration{env: env}}
			return c.run(args)
		},
	}
	cmd.Flags().Bool("json", false, jsonUsage) // for the reference; the inner tree parses it
	return cmd
}

// client is the state of one command line.
type client struct {
	env   cli.Env
	ctx   context.Context
	stdin io.Reader
	hosts map[string]*host // by alias

	config         configuration
	json, insecure bool

	output sync.Mutex
}

// object is a JSON object.
type object = map[string]any

func (c *client) run(args []string) error {
	root := c.newRoot()
	root.SetArgs(append([]string{}, args...)) // cobra reads os.Args if this is nil
	ran, err := root.ExecuteC()
	if err == nil {
		return nil
	}
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		err = fmt.Errorf("%w; put the CA's certificate into %s", err, c.config.caFolder())
	}
	if c.json {
		c.print("", object{"status": "error", "error": object{"message": err.Error()}})
	}
	return fmt.Errorf("%s: %w", ran.CommandPath(), err)
}

// flagSpellings maps older and shorter names to those of the flags.
var flagSpellings = map[string]string{
	"r": "recursive", "p": "ignore-existing", "q": "quiet", "C": "config-dir", "config-folder": "config-dir", "dp": "disable-pager",
	"lookup": "path", "fake": "dry-run", "hard": "size", "comment": "description",
	"expiry-days": "expire-days", "expired-object-delete-marker": "expire-delete-marker",
	"noncurrentversion-expiration-days": "noncurrent-expire-days", "newer-noncurrentversions-expiration": "noncurrent-expire-newer",
}

func (c *client) newRoot() *cobra.Command {
	root := group("mc", "Catena's stand-in for MinIO's client, for setup scripts and health checks",
		c.aliasCommands("alias"), group("config", "The older spelling of alias", c.aliasCommands("host")), c.readyCommand(), c.pingCommand(),
		c.makeBucketCommand(), c.removeBucketCommand(), c.listCommand(), c.statCommand(),
		c.copyCommand(), c.mirrorCommand(), c.catCommand(), c.pipeCommand(), c.removeCommand(), c.shareCommands(),
		c.anonymousCommands(), c.versionCommands(), c.lifecycleCommands(), c.quotaCommands(), c.encryptCommands(), c.retentionCommands(),
		c.eventCommands(), c.watchCommand(), c.replicateCommands(),
		group("admin", "Manage users, groups, policies, keys and targets of events", c.infoCommand(), c.configCommands(), c.serviceCommands(),
			c.userCommands(), c.groupCommands(), c.policyCommands(),
			c.keyCommands("accesskey", c.addKeyCommand("create|add ALIAS [USER]", 1), c.listOwnersCommand()),
			group("bucket", "The older spelling of quota", c.oldQuotaCommand())))
	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")
	root.SilenceUsage, root.SilenceErrors, root.CompletionOptions.DisableDefaultCmd = true, true, true
	root.SetOut(c.env.Stdout)
	root.SetErr(c.env.Stderr)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return fmt.Errorf("%w; `%s --help` lists what Catena's mc supports", err, cmd.CommandPath())
	})
	flags := root.PersistentFlags()
	flags.StringVarP(&c.config.dir, "config-dir", "C", c.env.Environ.Get("MC_CONFIG_DIR"), "the `folder` of the aliases and of certs/CAs, instead of ~/.mc")
	flags.BoolVar(&c.json, "json", c.isOn("MC_JSON"), jsonUsage)
	flags.BoolVar(&c.insecure, "insecure", c.isOn("MC_INSECURE"), "do not verify the server's certificate")
	flags.BoolP("quiet", "q", false, "not needed: there is no progress bar")
	flags.Bool("no-color", false, "not needed: there are no colors")
	flags.Bool("disable-pager", false, "not needed: there is no pager")
	debug := flags.Bool("debug", false, "has no effect")
	root.PersistentPreRun = func(*cobra.Command, []string) {
		if *debug {
			c.env.Warn("--debug has no effect: `catena trace` shows the requests at the server")
		}
	}
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if current, ok := flagSpellings[name]; ok {
			name = current
		}
		return pflag.NormalizedName(name)
	})
	return root
}

func versionLine() string { return "mc version " + buildinfo.Line() }

func (c *client) isOn(variable string) bool {
	on, err := input.ParseBool(c.env.Environ.Get(variable))
	return err == nil && on
}

// leaf returns a command that takes between least and most arguments. The first word of use has its names, separated by |.
func leaf(use, short string, least, most int, run func(args []string) error) *cobra.Command {
	first, syntax, _ := strings.Cut(use, " ")
	names := strings.Split(first, "|")
	return &cobra.Command{
		Use: strings.TrimSpace(names[0] + " " + syntax), Aliases: names[1:], Short: short,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) < least || len(args) > most {
				return fmt.Errorf("want the arguments %s, got %d", syntax, len(args))
			}
			return run(args)
		},
	}
}

// group returns a command that has only subcommands.
func group(names, short string, commands ...*cobra.Command) *cobra.Command {
	var g *cobra.Command
	g = leaf(names, short, 0, cli.AnyNumber, func(args []string) error {
		var known []string
		for _, sub := range commands {
			known = append(known, sub.Name())
		}
		if len(args) == 0 {
			return fmt.Errorf("want one of the commands %s", strings.Join(known, ", "))
		}
		return fmt.Errorf("%q is not supported: this is Catena's mc, and `%s` has only %s", args[0], g.CommandPath(), strings.Join(known, ", "))
	})
	g.FParseErrWhitelist.UnknownFlags = true // the unknown command explains more than its flags do
	g.AddCommand(commands...)
	return g
}

// print prints a result as text, or as JSON with the fields. An empty text prints nothing.
func (c *client) print(text string, fields object) {
	if c.json {
		if fields["status"] == nil {
			fields["status"] = "success"
		}
		line, _ := json.Marshal(fields) // the fields are plain values or valid JSON
		text = string(line)
	}
	if c.env.StdoutIsTerminal {
		text = phrase.Printable(text, "\n")
	}
	c.output.Lock()
	defer c.output.Unlock()
	if text != "" {
		fmt.Fprintln(c.env.Stdout, text)
	}
}

// report prints the result of a change that has succeeded, and otherwise returns its error.
func (c *client) report(err error, text string, fields object) error {
	if err == nil {
		c.print(text, fields)
	}
	return err
}

// readDocument returns the JSON in a file, which may be a pipe. The name - stands for standard input.
func (c *client) readDocument(name string) (json.RawMessage, error) {
	var data []byte
	var err error
	if name == "-" || name == "/dev/stdin" { // in a container, another user than root often cannot open the device
		data, err = io.ReadAll(c.stdin)
	} else {
		data, err = os.ReadFile(name)
	}
	if err != nil {
		return nil, err
	}
	var document json.RawMessage
	err = json.Unmarshal([]byte(input.Decode(data)), &document)
	if err != nil {
		return nil, fmt.Errorf("%s is not JSON: %w", name, err)
	}
	return document, nil
}

// decodeStrict decodes JSON, and refuses fields that it would drop.
func decodeStrict(text string, v any) error {
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(v)
}

// readKeys returns the access key and the secret key. It reads those that args lacks from lines of standard input.
func (c *client) readKeys(args []string) (access, secret string, err error) {
	keys := append([]string{}, args...)
	for len(keys) < 2 {
		if c.env.StderrIsTerminal {
			fmt.Fprint(c.env.Stderr, []string{"Access key: ", "Secret key (will be visible): "}[len(keys)])
		}
		line, err := readLine(c.stdin)
		if err != nil {
			return "", "", err
		}
		keys = append(keys, line)
	}
	return keys[0], keys[1], nil
}

// readLine reads no further than the end of the line, because the rest may be the script itself.
func readLine(r io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); ; {
		_, err := io.ReadFull(r, b)
		if err != nil && !errors.Is(err, io.EOF) {
			return "", err
		}
		if err != nil || b[0] == '\n' {
			return strings.TrimSuffix(string(line), "\r"), nil
		}
		line = append(line, b[0])
	}
}
