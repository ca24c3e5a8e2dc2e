package serve

import (
	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
)

// addHealthcheckSettings adds --admin, and the deprecated TLS flags. These have no effect, because the command detects TLS.
// They are only hidden: cobra would print its warning about a deprecated flag to standard output, which scripts read.
func addHealthcheckSettings(c *cobra.Command, env cli.Env) *cli.Settings {
	deprecated := []string{"tls-cert", "tls-key", "tls-self-signed"}
	s := cli.AddSettings(c, env, append(deprecated, "admin")...)
	for _, name := range deprecated {
		c.Flags().Lookup(name).Hidden = true
	}
	return s
}
