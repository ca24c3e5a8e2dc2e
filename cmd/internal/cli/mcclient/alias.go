package mcclient

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

func (c *client) aliasCommands(name string) *cobra.Command {
	return group(name, "Name servers and their keys", c.setAliasCommand(),
		leaf("list|ls [ALIAS]", "List aliases", 0, 1, c.listAliases), leaf("remove|rm ALIAS", "Remove an alias", 1, 1, c.removeAlias))
}

// pathStyles maps the values of --path, and those of the older --lookup, to the stored ones.
var pathStyles = map[string]string{"auto": "auto", "on": "on", "path": "on", "off": "off", "dns": "off"}

func (c *client) setAliasCommand() *cobra.Command {
	var api, style string
	cmd := leaf("set|add|s ALIAS URL [ACCESS_KEY SECRET_KEY]", "Check the keys at a server, and store an alias", 2, 5, func(args []string) error {
		if len(args) == 5 { // the oldest spelling of --api
			args, api = args[:4], args[4]
		}
		name := strings.TrimSuffix(args[0], "/")
		a := alias{URL: strings.TrimRight(args[1], "/"), API: strings.ToLower(cmp.Or(api, "s3v4")), Path: pathStyles[strings.ToLower(style)]}
		switch {
		case !aliasName.MatchString(name):
			return fmt.Errorf("the alias %q must begin with a letter, and have only letters, digits, - and _", name)
		case a.API != "s3v4" && a.API != "s3v2":
			return errors.New("--api must be S3v4 or S3v2")
		case a.Path == "":
			return errors.New("--path must be auto, on or off")
		}
		var err error
		a.AccessKey, a.SecretKey, err = c.readKeys(args[2:])
		if err != nil {
			return err
		}
		return c.setAlias(name, a, api == "")
	})
	cmd.Flags().StringVar(&api, "api", "", "S3v4 or S3v2: store the alias without asking the server; requests are always signed with version 4")
	cmd.Flags().StringVar(&style, "path", "auto", "whether the bucket is in the path: auto, on or off")
	return cmd
}

func (c *client) setAlias(name string, a alias, checkKeys bool) error {
	h, err := c.connect(name, a)
	if err != nil {
		return err
	}
	if checkKeys {
		_, err := h.ListBuckets(c.ctx)
		if err != nil && !hasCode(err, "AccessDenied") { // a key need not be allowed to list
			return fmt.Errorf("check the keys at %s: %w", a.URL, err)
		}
	}
	aliases, err := c.config.loadAliases()
	if err != nil {
		return err
	}
	if aliases[name] != a { // a health check that repeats this must not undo the concurrent change of a script
		aliases[name] = a
		err = c.config.saveAliases(aliases)
	}
	return c.report(err, fmt.Sprintf("Added `%s` successfully.", name), object{"alias": name, "URL": a.URL})
}

func (c *client) listAliases(args []string) error {
	aliases, err := c.config.loadAliases()
	if err != nil {
		return err
	}
	for _, variable := range c.env.Environ {
		name, value, _ := strings.Cut(variable, "=")
		if name, ok := strings.CutPrefix(name, hostVariable); ok && value != "" {
			aliases[name] = parseHostVariable(value)
		}
	}
	names := slices.Sorted(maps.Keys(aliases))
	if len(args) > 0 {
		names = []string{strings.TrimSuffix(args[0], "/")}
	}
	for _, name := range names {
		a, found := aliases[name]
		if !found {
			return noAlias(name)
		}
		c.print(fmt.Sprintf("%s\n  URL       : %s\n  AccessKey : %s\n  SecretKey : %s\n  API       : %s\n  Path      : %s\n", name, a.URL, a.AccessKey, a.SecretKey, a.API, a.Path),
			object{"alias": name, "URL": a.URL, "accessKey": a.AccessKey, "secretKey": a.SecretKey, "api": a.API, "path": a.Path})
	}
	return nil
}

// predefined has the aliases with which MinIO's client begins. Scripts remove them.
var predefined = []string{"local", "play", "s3", "gcs"}

func (c *client) removeAlias(args []string) error {
	aliases, err := c.config.loadAliases()
	if err != nil {
		return err
	}
	name := strings.TrimSuffix(args[0], "/")
	if _, found := aliases[name]; !found && !slices.Contains(predefined, name) {
		return noAlias(name)
	}
	delete(aliases, name)
	return c.report(c.config.saveAliases(aliases), fmt.Sprintf("Removed `%s` successfully.", name), object{"alias": name})
}
