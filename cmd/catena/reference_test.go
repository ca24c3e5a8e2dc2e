package main

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/cli/serve"
	"catena/cmd/internal/node/config"
)

var update = flag.Bool("update", false, "rewrite the generated parts of docs/reference")

const (
	settingsPage  = "../../docs/reference/settings.md"
	commandsPage  = "../../docs/reference/commands.md"
	updateCommand = "go test ./cmd/catena -run TestReference -update"
)

func TestReferenceOfSettings(t *testing.T) {
	table := tableHead("setting", "environment", "type", "default", "meaning")
	for _, s := range config.Descriptions() {
		name, meaning := codeSpan(s.Name)+" (no flag)", s.Usage
		if s.HasFlag {
			// In the usage of a flag, the first back quotes mark the name of its argument.
			name, meaning = codeSpan("--"+s.Name), strings.Replace(s.Usage, "`", "", 2)
		}
		table += tableRow(name, codeSpan(config.EnvName(s.Name)), s.Type, codeSpan(s.Default), escapeCell(meaning))
	}
	checkPage(t, settingsPage, map[string]string{"settings": table})
}

func TestReferenceOfCommands(t *testing.T) {
	root, client := newRoot(cli.Env{}), &cobra.Command{}
	cli.AddAdminFlags(client, cli.Env{})
	var index, commands string
	for _, g := range append(root.Groups(), &cobra.Group{Title: "Other:"}) {
		index += tableHead(strings.TrimSuffix(g.Title, ":"), "")
		for _, c := range root.Commands() {
			if c.GroupID == g.ID && c.IsAvailableCommand() {
				index += tableRow(fmt.Sprintf("[`%s`](#catena-%[1]s)", c.Name()), escapeCell(c.Short))
				commands += describeCommand(c, client.Flags(), "##")
			}
		}
		index += "\n"
	}
	if rows := olderForms(root); rows != "" {
		index += tableHead("Older forms of `recover`, which no help lists", "") + rows
	}
	checkPage(t, commandsPage, map[string]string{"index": index, "connection": flagTable(client.Flags(), nil), "commands": commands})
}

// olderForms returns a table row for each hidden command below c, and for the hidden flags of a recovery. It omits the commands
// that only Catena and its packages run.
func olderForms(c *cobra.Command) (rows string) {
	if slices.Contains([]string{"catena man", "catena probe", "catena node guard"}, c.CommandPath()) {
		return ""
	}
	if c.Hidden || c.HasParent() && c.Parent().Hidden {
		rows = tableRow(codeSpan(c.Parent().CommandPath()+" "+c.Use), escapeCell(c.Short))
	}
	for _, name := range []string{"older-state", "rebuild-identity"} {
		if f := c.Flag(name); c.Name() == "server" && f.Hidden {
			argument, meaning := pflag.UnquoteUsage(f)
			rows += tableRow(codeSpan(strings.TrimSpace("catena server --"+name+" "+argument)), escapeCell(meaning))
		}
	}
	for _, sub := range c.Commands() {
		rows += olderForms(sub)
	}
	return rows
}

func TestReferenceOfMetrics(t *testing.T) {
	listed, exported, tables := listedMetrics(t), exportedMetrics(t), map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(exported)) {
		m, role := exported[name], strings.Split(name, "_")[1]
		if role == "gc" { // see objectd/gc/deprecated.go
			role, m.help = "deprecated", "Deprecated: use "+strings.Replace(name, "_gc_", "_store_gc_", 1)+"."
		}
		// The registry knows the type of a metric only from its samples.
		typ := cmp.Or(m.typ, listed[name].typ, "?")
		if typ == "?" {
			t.Errorf("%s has no sample: run %s, and replace the ? in its row with its type", name, updateCommand)
		}
		help := metricName.ReplaceAllString(escapeCell(m.help), "`$0`")
		tables[role] = cmp.Or(tables[role], tableHead("name", "type", "labels", "meaning")) + tableRow(codeSpan(name), typ, m.labels, help)
	}
	checkPage(t, metricsDocument, tables)
}

// checkPage compares the generated parts of a page with parts, or rewrites them with -update. The text around them is written by hand.
func checkPage(t *testing.T, name string, parts map[string]string) {
	t.Helper()
	old, err := os.ReadFile(name)
	require.NoError(t, err)
	var found []string
	marked := regexp.MustCompile(`(?s)<!-- generated: (\w+) -->\n.*?<!-- end -->`)
	want := marked.ReplaceAllStringFunc(string(old), func(text string) string {
		part := marked.FindStringSubmatch(text)[1]
		found = append(found, part)
		return fmt.Sprintf("<!-- generated: %s -->\n\n%s\n\n<!-- end -->", part, strings.TrimSpace(parts[part]))
	})
	require.ElementsMatch(t, slices.Collect(maps.Keys(parts)), found, "%s needs a pair of marks for each generated part", name)
	if *update {
		require.NoError(t, os.WriteFile(name, []byte(want), 0o644))
	} else if string(old) != want {
		t.Errorf("%s is stale: run %s", name, updateCommand)
	}
}

// describeCommand returns the sections of a command and its subcommands. It replaces the help and the flags that many commands
// share with a link, because they would fill most of the page. connection has the flags for reaching a server.
func describeCommand(c *cobra.Command, connection *pflag.FlagSet, heading string) string {
	help, link := cmp.Or(c.Long, c.Short+"."), ""
	var shared *pflag.FlagSet
	switch {
	case c.Flags().Lookup("tls-ca") != nil:
		help, shared = strings.Replace(strings.Replace(help, cli.AdminHelp+" ", "\n\n", 1), cli.AdminHelp, "", 1), connection
		link = "It takes the [connection flags](#connection-flags).\n\n"
	case c.Flags().Lookup("s3") != nil:
		all := &cobra.Command{}
		cli.AddSettings(all, cli.Env{})
		help, shared = strings.Replace(help, serve.SettingsHelp, "", 1), all.Flags()
		link = "It takes all [settings](" + path.Base(settingsPage) + ").\n\n"
	}
	if c.HasExample() {
		help += "\n\nExamples:\n" + c.Example
	}
	text := fmt.Sprintf("%s %s\n\n`%s %s`", heading, c.CommandPath(), c.Parent().CommandPath(), c.Use)
	for _, alias := range c.Aliases {
		text += fmt.Sprintf(", or `%s %s`", c.Parent().CommandPath(), alias)
	}
	text += fmt.Sprintf("\n\n```text\n%s\n```\n\n%s%s", strings.TrimSpace(help), link, flagTable(c.Flags(), shared))
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			text += describeCommand(sub, connection, "###")
		}
	}
	return text
}

// flagTable returns a table of flags, or "" if there are none. It omits those that shared, which may be nil, has in the same form.
func flagTable(flags, shared *pflag.FlagSet) (table string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || shared != nil && shared.Lookup(f.Name) != nil && flagRow(shared.Lookup(f.Name)) == flagRow(f) {
			return
		}
		table += flagRow(f)
	})
	if table == "" {
		return ""
	}
	return tableHead("flag", "default", "meaning") + table + "\n"
}

func flagRow(f *pflag.Flag) string {
	argument, meaning := pflag.UnquoteUsage(f)
	name, def := strings.TrimSpace("--"+f.Name+" "+argument), strings.Trim(f.DefValue, "[]")
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if def == "false" || def == "0" || def == "0s" { // as in the help, because these often mean that the flag is not set
		def = ""
	}
	return tableRow(codeSpan(name), codeSpan(def), escapeCell(meaning))
}

func tableHead(titles ...string) string {
	return tableRow(titles...) + strings.Repeat("|---", len(titles)) + "|\n"
}

func tableRow(cells ...string) (row string) {
	for _, c := range cells {
		row += strings.TrimRight("| "+strings.ReplaceAll(c, "|", `\|`), " ") + " "
	}
	return row + "|\n"
}

func codeSpan(s string) string {
	if s == "" {
		return ""
	}
	return "`" + s + "`"
}

// escapeCell keeps Markdown from reading a help text as emphasis, HTML or mathematics.
func escapeCell(s string) string {
	return strings.NewReplacer("*", `\*`, "<", `\<`, "$", `\$`, "\n", " ").Replace(s)
}
