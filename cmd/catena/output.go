package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
)

// output prints the result of a command, as text or as JSON. With --json, standard output gets exactly one JSON value.
type output struct {
	w      io.Writer
	asJSON bool
}

// addOutput adds the flag --json to a command.
func addOutput(c *cobra.Command, env environment) *output {
	o := &output{w: env.stdout}
	c.Flags().BoolVar(&o.asJSON, "json", false, "print the result as JSON")
	return o
}

// print prints a result: v as JSON, or else the text.
func (o *output) print(v any, text string) error {
	if o.asJSON {
		return printJSON(o.w, v)
	}
	return o.text(text)
}

// text prints a part of the result that has no JSON form. The text may include strings from other nodes.
func (o *output) text(text string) error {
	if o.asJSON {
		return nil
	}
	_, err := io.WriteString(o.w, printable(text, "\n"))
	return err
}

// printJSON prints a value as indented JSON.
func printJSON(w io.Writer, v any) error {
	e := json.NewEncoder(jsonEscaper{w})
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// formatTable formats rows as aligned columns. The first row is the header. Columns that are empty below the header are omitted.
func formatTable(indent string, rows [][]string) string {
	used := make([]bool, len(rows[0]))
	for _, row := range rows[1:] {
		for i, cell := range row {
			used[i] = used[i] || cell != ""
		}
	}
	var aligned, out strings.Builder
	t := tabwriter.NewWriter(&aligned, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			if used[i] {
				fmt.Fprintf(t, "%s\t", printable(cell, ""))
			}
		}
		fmt.Fprintln(t)
	}
	_ = t.Flush() // into memory
	for line := range strings.Lines(aligned.String()) {
		out.WriteString(indent + strings.TrimRight(line, " \n") + "\n")
	}
	return out.String()
}

// countOf formats a count with its noun, adding "s" for the plural.
func countOf(n int, noun string) string { return countText(int64(n), noun, noun+"s") }

// formatSize formats a number of bytes with one decimal.
func formatSize(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%dB", n)
	}
	v, unit := float64(n)/1024, 0
	for ; v >= 1024; unit++ {
		v /= 1024
	}
	return fmt.Sprintf("%.1f%ciB", v, "KMGTPE"[unit])
}
