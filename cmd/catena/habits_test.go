package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/cli"
)

// walkCommands visits the commands that some help lists, each with the words that lead to it.
func walkCommands(c *cobra.Command, path []string, visit func(c *cobra.Command, path []string)) {
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			subPath := append(slices.Clone(path), sub.Name())
			visit(sub, subPath)
			walkCommands(sub, subPath, visit)
		}
	}
}

func outputOf(t *testing.T, args ...string) string {
	t.Helper()
	code, stdout, stderr := command(t, nil, args...)
	require.Equal(t, cli.ExitOK, code, "%s: %s", args, stderr)
	return stdout
}

func TestHelpIsShortAndTheRestIsOneStepAway(t *testing.T) {
	short, full := outputOf(t, "--help"), outputOf(t, "help", "--all")
	listed := regexp.MustCompile(`(?m)^  ([a-z0-9-]+)  +[A-Z]`).FindAllStringSubmatch(short, -1)
	require.InDelta(t, 20, len(listed), 2)
	require.Equal(t, "status", listed[0][1])
	require.Contains(t, short, "catena help --all")
	require.Equal(t, short, outputOf(t, "help"))
	completion := outputOf(t, cobra.ShellCompRequestCmd, "")
	for _, c := range newRoot(cli.Env{}).Commands() {
		assert.Equal(t, !c.Hidden, strings.Contains(full, "\n  "+c.Name()+" "), c.Name())
		assert.Equal(t, !c.Hidden, strings.Contains("\n"+completion, "\n"+c.Name()+"\t"), c.Name())
	}

	for _, name := range []string{"server", "master", "objectd", "s3api", "config"} {
		short, full = outputOf(t, name, "--help"), outputOf(t, "help", "--all", name)
		require.Less(t, strings.Count(short, "\n      --"), 25, name)
		require.Contains(t, short, "catena help --all "+name)
		c, _, err := newRoot(cli.Env{}).Find([]string{name})
		require.NoError(t, err)
		c.Flags().VisitAll(func(f *pflag.Flag) {
			assert.Equal(t, !f.Hidden, strings.Contains(full, "    --"+f.Name+" "), "%s --%s", name, f.Name)
		})
	}
}

func TestHelpDescribesConnectionFlagsAsTheCommandUsesThem(t *testing.T) {
	help := outputOf(t, "bucket", "remove", "--help")
	require.Regexp(t, `--tls-self-signed +trust the self-signed certificate in the data directory \[\$CATENA_TLS_SELF_SIGNED\]`, help)
	require.NotContains(t, help, "create a certificate")
	require.Contains(t, outputOf(t, "server", "--help"), "create a certificate")
}

func TestSynonymsWorkEverywhere(t *testing.T) {
	synonyms, found := map[string]string{"list": "ls", "add": "create", "create": "add", "remove": "rm"}, 0
	walkCommands(newRoot(cli.Env{}), nil, func(c *cobra.Command, path []string) {
		for _, name := range append(c.Aliases, c.Name()) {
			if synonym, ok := synonyms[name]; ok {
				found++
				parent := path[:len(path)-1]
				assert.Equal(t, outputOf(t, append(path, "--help")...), outputOf(t, slices.Concat(parent, []string{synonym, "--help"})...), path)
			}
		}
	})
	require.Greater(t, found, 30)
}

func TestASynonymTakesNoWordThatHasAMeaning(t *testing.T) {
	var ran string
	leaf := func(name string) *cobra.Command {
		return &cobra.Command{Use: name, Run: func(c *cobra.Command, args []string) { ran = strings.Join(append([]string{c.Name()}, args...), " ") }}
	}
	newTree := func(cli.Env) *cobra.Command {
		root, withArguments := &cobra.Command{Use: "catena", Args: cli.NoSubcommand}, leaf("copy")
		withArguments.AddCommand(leaf("remove"))
		root.AddCommand(leaf("add"), leaf("create"), leaf("remove"), withArguments)
		return root
	}
	for args, want := range map[string]string{"add": "add", "create": "create", "rm": "remove", "copy rm": "copy rm"} {
		require.Equal(t, cli.ExitOK, cli.Run(t.Context(), newTree, cli.Env{}, strings.Fields(args)))
		require.Equal(t, want, ran)
	}
}

func TestEveryMistypedCommandGetsASuggestion(t *testing.T) {
	walkCommands(newRoot(cli.Env{}), nil, func(c *cobra.Command, path []string) {
		typo := slices.Clone(path)
		typo[len(typo)-1] = c.Name()[:1] + c.Name()
		code, _, stderr := command(t, nil, typo...)
		assert.Equal(t, cli.ExitUsage, code, typo)
		assert.Regexp(t, "did you mean .*`"+c.CommandPath()+"`", stderr)
	})
}

func TestSuggestions(t *testing.T) {
	for args, want := range map[string]string{
		"stauts --dir d1":            "unknown command \"stauts\" (did you mean `catena status`?)",
		"bukcet --help":              "(did you mean `catena bucket`?)",
		"help bucket lsit":           "(did you mean `catena bucket list`?)",
		"completion bsah":            "(did you mean `catena completion bash`?)",
		"quar":                       "(did you mean `catena quarantine`?)",
		"password ann":               "(did you mean `catena user password`?)",
		"ls":                         "(did you mean `catena bucket list` or ",
		"passwd ann":                 "(did you mean `catena user password`?)",
		"mb photos":                  "(did you mean `catena bucket create` or ",
		"cp a b":                     "(did you mean `catena mc`?)",
		"secrets ls":                 "(did you mean `catena secrets`?)",
		"layout show":                "(did you mean `catena layout`?)",
		"token ls":                   `"ls"; see catena token --help`,
		"upgrade status":             "see catena upgrade --help",
		"user delete ann":            "(did you mean `catena user remove`?)",
		"quarantine rm --all":        "(did you mean `catena quarantine drop`?)",
		"frobnicate":                 `"frobnicate"; see catena help --all`,
		"mna":                        `"mna"; see`,
		"user create ann --polcy x":  "unknown flag: --polcy (did you mean --policy?); see catena user add --help\n",
		"server --tls-crt x d1":      "(did you mean --tls-cert?)",
		"server --secret-key x d1":   "(did you mean --secret-key-file?)",
		"status -json":               "unknown flag: -json (did you mean --json?)",
		"version --jsno":             "(did you mean --json?)",
		"version -json":              "(did you mean --json?)",
		"bucket rm photos -y --frce": "catena: unknown flag: --frce (did you mean --force?); see catena bucket remove --help\n",
	} {
		code, stdout, stderr := command(t, nil, strings.Fields(args)...)
		assert.Equal(t, cli.ExitUsage, code, args)
		assert.Contains(t, stderr, want, args)
		assert.NotContains(t, stderr, "`catena upgrade`", "a question must not lead to a change")
		assert.Empty(t, stdout, args)
	}
}
