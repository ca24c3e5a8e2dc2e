package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file finds the command or the flag that a mistyped word probably means. It only suggests, and never runs one.

// maxSuggestions keeps an error on one line.
const maxSuggestions = 4

// relatedWords maps words that people know from other programs to the commands that may do the same here.
var relatedWords = map[string][]string{
	"delete": {"remove", "drop", "discard"}, "del": {"remove"}, "rm": {"drop", "discard"}, "remove": {"drop", "discard"}, "rb": {"remove"},
	"new": {"add"}, "mb": {"create"}, "add": {"set"}, "create": {"set"}, "get": {"show"}, "info": {"show", "status"},
	"start": {"server"}, "run": {"server"}, "disk": {"store"}, "disks": {"store"}, "host": {"node"}, "hosts": {"node"},
	"passwd": {"password"}, "cp": {"mc"},
}

// showWords are what people add to a command that only shows something, and changes it through subcommands, as in `catena lost list`.
// Such a command has the flag --json, which a mere group of subcommands lacks.
var showWords = []string{"list", "ls", "show", "status"}

// unknownCommandError reports a word that is no subcommand of parent.
type unknownCommandError struct {
	parent *cobra.Command
	word   string
}

func (e *unknownCommandError) Error() string {
	help := e.parent.CommandPath() + " --help"
	if !e.parent.HasParent() {
		help = "catena help --all"
	}
	return fmt.Sprintf("unknown command %q%s; see %s", e.word, didYouMean(likelyCommands(e.parent, e.word)), help)
}

func unknownCommand(parent *cobra.Command, word string) error {
	return Usage(&unknownCommandError{parent, word})
}

// isUnknownCommand reports whether c takes an argument for a subcommand that it lacks, and not for a name or a path.
func isUnknownCommand(c *cobra.Command, word string) bool {
	_, ok := errors.AsType[*unknownCommandError](c.ValidateArgs([]string{word}))
	return ok
}

// findCommand returns the command of a command line, and the word that follows it. The word is empty if it is a flag.
func findCommand(root *cobra.Command, args []string) (c *cobra.Command, word string) {
	c, rest, _ := root.Find(args) // it fails only for a root without Args
	if len(rest) == 0 || strings.HasPrefix(rest[0], "-") {
		return c, ""
	}
	return c, rest[0]
}

// likelyCommands returns the commands that a word after parent may mean. It prefers a subcommand with a similar name to a command
// further down, such as `catena bucket publish` for `catena publish`.
func likelyCommands(parent *cobra.Command, word string) (paths []string) {
	var names []string
	for _, c := range parent.Commands() {
		if !c.Hidden {
			names = append(append(names, c.Name()), c.Aliases...)
		}
	}
	related := slices.DeleteFunc(slices.Clone(relatedWords[word]), func(name string) bool { return !slices.Contains(names, name) })
	similar, below := closest(word, names), commandsBelow(parent, append([]string{word}, relatedWords[word]...))
	switch {
	case len(related) > 0:
		similar = related
	case len(below) > 0 && (len(similar) == 0 || isSynonym(word) || relatedWords[word] != nil):
		return below
	case slices.Contains(showWords, word) && parent.HasSubCommands() && parent.Flag("json") != nil:
		return []string{"`" + parent.CommandPath() + "`"}
	}
	for _, name := range similar {
		path := "`" + subcommand(parent, name).CommandPath() + "`"
		if !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

func isSynonym(word string) bool {
	return slices.ContainsFunc(synonyms, func(pair [2]string) bool { return slices.Contains(pair[:], word) })
}

// commandsBelow returns the commands at any depth that have one of the names.
func commandsBelow(parent *cobra.Command, names []string) (paths []string) {
	for _, c := range parent.Commands() {
		if c.Hidden {
			continue
		}
		if slices.Contains(names, c.Name()) || slices.ContainsFunc(names, c.HasAlias) {
			paths = append(paths, "`"+c.CommandPath()+"`")
		}
		paths = append(paths, commandsBelow(c, names)...)
	}
	return paths
}

// explainFlagError adds to an error of pflag the flag that was probably meant, and where to find the help.
func explainFlagError(c *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		word := unknown.GetSpecifiedName()
		if letters := unknown.GetSpecifiedShortnames(); letters != "" { // as in -json
			word, _, _ = strings.Cut(letters, "=")
		}
		err = fmt.Errorf("%w%s", err, didYouMean(likelyFlags(c, word)))
	}
	return fmt.Errorf("%w; see %s --help", err, c.CommandPath())
}

// likelyFlags returns the flags of c that a word without its dashes may mean.
func likelyFlags(c *cobra.Command, word string) (flags []string) {
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	for _, name := range closest(word, names) {
		flags = append(flags, "--"+name)
	}
	return flags
}

func didYouMean(candidates []string) string {
	if len(candidates) == 0 {
		return ""
	}
	return " (did you mean " + strings.Join(candidates[:min(len(candidates), maxSuggestions)], " or ") + "?)"
}

// closest returns the names that differ least from a word. It allows one mistake in three letters, and at most two. A name that
// begins with the word counts as one mistake.
func closest(word string, names []string) (best []string) {
	word = strings.ToLower(word)
	limit := min((len(word)+1)/3, 2)
	for _, name := range names {
		mistakes := editDistance(word, name)
		if len(word) > 1 && strings.HasPrefix(name, word) {
			mistakes = min(mistakes, 1)
		}
		if mistakes < limit {
			limit, best = mistakes, nil
		}
		if mistakes == limit {
			best = append(best, name)
		}
	}
	return best
}

// editDistance counts the bytes that must be inserted, deleted, replaced or swapped with their neighbor to turn a into b. cobra's
// own distance counts a swap twice, and is not available for flags.
func editDistance(a, b string) int {
	d := make([][]int, len(a)+1) // d[i][j] is the distance of a[:i] and b[:j]
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-2][j-2], d[i-1][j], d[i][j-1])
			default:
				d[i][j] = 1 + min(d[i-1][j-1], d[i-1][j], d[i][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
