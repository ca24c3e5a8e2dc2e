package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"catena/cmd/internal/base/buildinfo"
)

// ManCommand returns the hidden command that writes the man pages of the packages. cobra's own generator would
// read the help as Markdown, and add a parser for that to the binary.
func ManCommand() *cobra.Command {
	return &cobra.Command{
		Use: "man DIR", Short: "Write a man page for each command into a directory", Hidden: true, Args: WantArgs(1, 1),
		RunE: func(c *cobra.Command, args []string) error { return writeManPages(c.Root(), args[0]) },
	}
}

func writeManPages(c *cobra.Command, dir string) error {
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			if err := writeManPages(sub, dir); err != nil {
				return err
			}
		}
	}
	return os.WriteFile(filepath.Join(dir, manName(c)+".1"), []byte(manPage(c)), 0o644)
}

func manName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

func manPage(c *cobra.Command) string {
	var options, commands, example string
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		value, usage := pflag.UnquoteUsage(f)
		if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
			usage += " (default " + f.DefValue + ")"
		}
		if !f.Hidden {
			options += fmt.Sprintf(".TP\n\\fB%s\\fR \\fI%s\\fR\n%s\n", roff("--"+f.Name), roff(value), roff(usage))
		}
	})
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			commands += fmt.Sprintf(".TP\n.BR %s (1)\n%s\n", roff(manName(sub)), roff(sub.Short))
		}
	}
	if c.Example != "" {
		example = ".nf\n" + roff(c.Example) + "\n.fi"
	}
	page := fmt.Sprintf(".TH %s 1 \"\" \"Catena %s\"\n.nh\n.ad l\n", strings.ToUpper(manName(c)), buildinfo.Get().Version)
	for _, section := range [][2]string{
		{"NAME", manName(c) + ` \- ` + roff(c.Short)}, {"SYNOPSIS", roff(c.UseLine())}, {"DESCRIPTION", roff(c.Long)},
		{"COMMANDS", commands}, {"OPTIONS", options}, {"EXAMPLES", example}, {"SEE ALSO", "The manual is in /usr/share/doc/catena/docs."},
	} {
		if section[1] != "" {
			page += ".SH " + section[0] + "\n" + strings.TrimRight(section[1], "\n") + "\n"
		}
	}
	return page
}

// roff escapes text, so that no line is taken for a request, and commands can be copied from the page.
func roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "\n.", "\n\\&.").Replace("\n" + text)[1:]
}
