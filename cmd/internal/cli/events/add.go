package events

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/admin/eventadmin"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

const optionsHelp = "`catena events options` lists the options. To keep a secret out of the command line, write OPTION_file=PATH, or OPTION_file=- for\n" +
	"standard input. The server seals secrets, and never shows them. Run the command on its host, or use TLS."

func addCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "add NAME {URL | KIND} [OPTION=VALUE...]", Short: "Add a target", Args: cli.WantArgs(2, cli.AnyNumber),
		Long: "Add a webhook at URL, or a target of the KIND webhook, kafka, amqp, nats, redis or queue. A queue needs no broker: consumers\n" +
			"read it from this server with an SQS client. The server first connects to the target. The command can be repeated.\n\n" + optionsHelp,
		Example: "  catena events add thumbnails https://app.example.com/hook auth_token_file=token.txt\n" +
			"  catena events add log kafka brokers=kafka:9092 topic=changes\n  catena events add jobs queue --account team",
	}
	d := newDefinition(c, env)
	c.Flags().BoolVar(&d.in.Replace, "replace", false, "replace a target of this name and kind, and keep its rules and backlog")
	c.RunE = func(c *cobra.Command, args []string) error {
		d.in.Name, d.in.Kind = args[0], strings.ToLower(args[1])
		options := args[2:]
		if strings.HasPrefix(d.in.Kind, "http://") || strings.HasPrefix(d.in.Kind, "https://") {
			d.in.Kind, options = "webhook", append(options, "endpoint="+args[1])
		} else if strings.ContainsAny(d.in.Kind, ":/=@") { // the text may have a password
			return cli.Usage(errors.New("after the name, want a URL that begins with http:// or https://, or a kind; see catena events options"))
		}
		if err := d.parseOptions(options); err != nil {
			return cli.Usage(err)
		}
		if err := eventadmin.CheckSpec(d.in.TargetSpec); err != nil {
			return cli.Usage(err)
		}
		return d.send(c.Context())
	}
	return c
}

func setCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "set TARGET [OPTION=VALUE...]", Short: "Change options of a target", Args: cli.WantArgs(1, cli.AnyNumber),
		Long:    "Change what the command names. The other options, the rules and the backlog stay. OPTION= restores the default.\n\n" + optionsHelp,
		Example: "  catena events set thumbnails endpoint=https://new.example.com/hook",
	}
	d := newDefinition(c, env)
	c.RunE = func(c *cobra.Command, args []string) error {
		d.in.Name, d.in.Merge = args[0], true
		if len(args) == 1 && d.in.Form == "" && len(d.in.Accounts) == 0 {
			return cli.WrongArgs(c)
		}
		if err := d.parseOptions(args[1:]); err != nil {
			return cli.Usage(err)
		}
		return d.send(c.Context())
	}
	return c
}

// definition is a command that sends the definition of a target.
type definition struct {
	*session
	in adminapi.AddTargetRequest
}

func newDefinition(c *cobra.Command, env cli.Env) *definition {
	d := &definition{session: newSession(c, env)}
	d.addYes(c)
	c.Flags().StringVar(&d.in.Form, "form", "", "the `form` of the messages: amazon or minio. The default is the form that the target or its rules have, or else amazon")
	c.Flags().StringArrayVar(&d.in.Accounts, "account", nil, "an `account` whose buckets may send to it, or * for all; repeat it for several (for a new target: the first one)")
	c.Flags().BoolVar(&d.in.SkipTest, "no-test", false, "accept a target that cannot be reached now")
	return d
}

// parseOptions reads the arguments OPTION=VALUE. Its errors quote no value.
func (d *definition) parseOptions(args []string) error {
	if slices.Contains(d.in.Accounts, "") { // an unset shell variable must not select the first account
		return errors.New("--account is empty")
	}
	d.in.Options = map[string]string{}
	for i, arg := range args {
		key, value, ok := strings.Cut(arg, "=")
		if !ok || key == "" || strings.ContainsAny(key, ":/") {
			return fmt.Errorf("option %d is not of the form OPTION=VALUE; a value with spaces needs quotes", i+1)
		}
		name, isFile := adminapi.ParseOptionName(key)
		if _, isSet := d.in.Options[name]; isSet {
			return fmt.Errorf("the option %.40s is set twice", name)
		}
		if isFile {
			var err error
			if value, err = d.readOption(value); err != nil {
				return fmt.Errorf("%.40s: %w", key, err)
			}
		}
		d.in.Options[name] = value
	}
	return nil
}

// readOption returns the text of a file, or of standard input for "-".
func (d *definition) readOption(path string) (string, error) {
	file, err := d.readFile(path)
	if err != nil {
		return "", err
	}
	text := strings.TrimSpace(input.Decode(file))
	if text == "" {
		return "", errors.New("the input is empty")
	}
	return text, nil
}

func (d *definition) readFile(path string) ([]byte, error) {
	const limit = adminapi.DefaultMaxBody / 2
	if path != "-" {
		path, err := d.env.Path(path)
		if err != nil {
			return nil, err
		}
		return input.ReadUpTo(path, limit)
	}
	if d.env.Stdin == nil {
		return nil, nil
	}
	file, err := io.ReadAll(io.LimitReader(d.env.Stdin, limit+1))
	if len(file) > limit {
		return nil, fmt.Errorf("the input is larger than %s", input.Size(limit))
	}
	return file, err
}

func (d *definition) send(ctx context.Context) error {
	added, err := call(ctx, d.session, adminapi.OpAddTarget, func(force bool) adminapi.AddTargetRequest {
		d.in.Force = force
		return d.in
	})
	if err != nil {
		return err
	}
	t := added.Target
	for _, caveat := range t.Caveats {
		d.env.Warn(caveat)
	}
	text := fmt.Sprintf("target %s: %s\nARN: %s\n", t.ID, added.Outcome, t.ARN)
	if d.in.Form == "" && !d.in.Merge && t.Form == "minio" {
		text += "its messages keep MinIO's form; `--form amazon` changes that\n"
	}
	if added.Outcome == adminapi.TargetCreated {
		text += fmt.Sprintf("next: `catena events subscribe BUCKET %s` sends it the events of a bucket\n", t.Name)
	}
	if t.Kind == "queue" {
		text += fmt.Sprintf("consumers get its URL with `aws --endpoint-url S3_ENDPOINT sqs get-queue-url --queue-name %s`\n", t.Name)
	}
	return d.out.Print(added, text)
}

func optionsCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "options [KIND]", Short: "List the options of each kind of target", Args: cli.WantArgs(0, 1),
		Long: "List the options that `catena events add` and `catena events set` accept. The command needs no server.",
	}
	out := cli.AddOutput(c, env)
	c.RunE = func(_ *cobra.Command, args []string) error {
		kinds, err := eventadmin.Kinds(args...)
		if err != nil {
			return cli.Usage(err)
		}
		var tables []string
		for _, k := range kinds {
			rows := [][]string{{"OPTION", "DEFAULT", "MEANING"}}
			for _, o := range k.Options {
				rows = append(rows, optionRow(o))
			}
			tables = append(tables, k.Name+"\n"+phrase.FormatTable("  ", rows))
		}
		return out.Print(kinds, strings.Join(tables, "\n"))
	}
	return c
}

func optionRow(o eventadmin.Option) []string {
	if o.Required {
		o.Default = "(required)"
	}
	if o.Secret {
		o.Usage += " (secret)"
	}
	return []string{o.Name, o.Default, o.Usage}
}
