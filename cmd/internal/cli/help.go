package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// helpWidth is the column at which a short help wraps the meaning of a flag.
const helpWidth = 110

// Section is a titled part of a short help. It names either subcommands or flags.
type Section struct {
	Title           string
	Commands, Flags []string
}

// ShortenHelp makes the help of c show only the sections. `catena help --all`, the reference, the man pages and the completion
// keep all subcommands and flags.
func ShortenHelp(c *cobra.Command, sections ...Section) {
	c.SetHelpFunc(func(shown *cobra.Command, _ []string) {
		if shown != c { // subcommands inherit this function
			printFullHelp(shown)
			return
		}
		fmt.Fprint(c.OutOrStdout(), shortHelp(c, sections))
	})
}

// printFullHelp prints the help in cobra's own form, which an empty command has.
func printFullHelp(c *cobra.Command) { new(cobra.Command).HelpFunc()(c, nil) }

func shortHelp(c *cobra.Command, sections []Section) string {
	usage, more := c.UseLine(), fmt.Sprintf("`catena help --all %s` lists all flags.", c.Name())
	if !c.HasParent() {
		usage, more = "catena COMMAND", "`catena help --all` lists all commands, and `catena COMMAND --help` explains one."
	}
	text := fmt.Sprintf("%s\n\nUsage:\n  %s\n", c.Long, usage)
	if c.HasExample() {
		text += "\nExamples:\n" + c.Example + "\n"
	}
	for _, s := range sections {
		text += "\n" + s.Title + "\n" + commandLines(c, s.Commands) + flagLines(c, s.Flags)
	}
	return text + "\n" + more + "\n"
}

func commandLines(c *cobra.Command, names []string) (text string) {
	for _, name := range names {
		sub := subcommand(c, name)
		text += fmt.Sprintf("  %-*s %s\n", sub.NamePadding(), name, sub.Short)
	}
	return text
}

// flagLines omits the variables of settings, because one sentence of the help explains their names.
func flagLines(c *cobra.Command, names []string) string {
	flags := pflag.FlagSet{}
	for _, name := range names {
		f := *c.Flag(name)
		f.Usage, _, _ = strings.Cut(f.Usage, " [$")
		flags.AddFlag(&f)
	}
	return flags.FlagUsagesWrapped(helpWidth)
}

// addHelpCommand adds --all to cobra's command `help`, and makes it fail for an unknown command.
func addHelpCommand(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help := subcommand(root, "help")
	help.Use, help.Short, help.Long, help.Run = "help [COMMAND...]", "Explain a command", "", nil
	all := help.Flags().Bool("all", false, "also list the commands and flags that are rarely needed")
	help.RunE = func(_ *cobra.Command, args []string) error {
		c, word := findCommand(root, args)
		if word != "" && c.HasSubCommands() {
			return unknownCommand(c, word)
		}
		c.InitDefaultHelpFlag()
		c.InitDefaultVersionFlag()
		if !*all {
			return c.Help()
		}
		printFullHelp(c)
		return nil
	}
}
