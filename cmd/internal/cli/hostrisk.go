package cli

import (
	"github.com/spf13/cobra"
)

func AddHostRiskFlag(c *cobra.Command, accept *bool) {
	c.Flags().BoolVar(accept, "accept-host-risk", false, "allow that the loss of one host, rack or zone stops chains, or makes coded objects unreadable")
}
