package cli

import (
	"slices"

	"github.com/spf13/cobra"
)

// synonyms has the pairs of words that name the same subcommand. Both words of a pair are equally destructive. Words that are
// only similar, such as drop and remove, belong in relatedWords.
var synonyms = [][2]string{{"list", "ls"}, {"add", "create"}, {"remove", "rm"}}

// addAliases gives each command below parent the synonym of its name. It leaves a word alone that already means something there:
// another subcommand, or an argument such as the bucket in `catena migrate ls`.
func addAliases(parent *cobra.Command) {
	for _, c := range parent.Commands() {
		addAliases(c)
	}
	for _, pair := range synonyms {
		for i, word := range pair {
			c, alias := subcommand(parent, word), pair[1-i]
			if c != nil && subcommand(parent, alias) == nil && isUnknownCommand(parent, alias) {
				c.Aliases = append(c.Aliases, alias)
			}
		}
	}
}

// subcommand returns the subcommand with a name or an alias, or nil.
func subcommand(parent *cobra.Command, word string) *cobra.Command {
	all := parent.Commands()
	i := slices.IndexFunc(all, func(c *cobra.Command) bool { return c.Name() == word || c.HasAlias(word) })
	if i < 0 {
		return nil
	}
	return all[i]
}
