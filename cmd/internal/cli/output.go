package cli

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/node/logging"
)

// Output prints the result of a command, as text or as JSON. With --json, standard output gets exactly one JSON value.
type Output struct {
	W      io.Writer
	AsJSON bool
}

// AddOutput adds the flag --json to a command.
func AddOutput(c *cobra.Command, env Env) *Output {
	o := &Output{W: env.Stdout}
	c.Flags().BoolVar(&o.AsJSON, "json", false, "print the result as JSON")
	return o
}

// Print prints a result: v as JSON, or else the text.
func (o *Output) Print(v any, text string) error {
	if o.AsJSON {
		return PrintJSON(o.W, v)
	}
	return o.Text(text)
}

// Text prints a part of the result that has no JSON form. The text may include strings from other nodes.
func (o *Output) Text(text string) error {
	if o.AsJSON {
		return nil
	}
	_, err := io.WriteString(o.W, phrase.Printable(text, "\n"))
	return err
}

// PrintJSON prints a value as indented JSON.
func PrintJSON(w io.Writer, v any) error {
	e := json.NewEncoder(logging.JSONEscaper{W: w})
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// ExportKeys returns the shell commands that set a pair of keys for clients.
func ExportKeys(access, secret string) string {
	return fmt.Sprintf("export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n", phrase.ShellQuote(access), phrase.ShellQuote(secret))
}
