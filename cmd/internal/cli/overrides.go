package cli

import (
	"github.com/spf13/cobra"

	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/secrets/keys"
)

// AddOverrides adds the flags for one start. They are not settings, because a setting in a file would apply to every start.
func AddOverrides(c *cobra.Command, overrides *datadir.Overrides) {
	c.Flags().BoolVar(&overrides.NewCluster, "new-cluster", false, "for one start: create a new cluster in empty directories although the disks of another one are not mounted, or use one that was created in this way")
	c.Flags().StringArrayVar(&overrides.NewStores, "new-store", nil, "for one start: use `DIR` although its disk is not mounted or hides a store; it must be empty, or have a copy of the store on its disk; several allowed")
	c.Flags().StringArrayVar(&overrides.Replace, "replace", nil, "for one start: the store that was in `DIR` is lost for good, and an empty directory at a new path replaces it; several allowed")
	c.Flags().StringArrayVar(&overrides.ReplacedStores, "replaced-store", nil, "for one start: use the store in `DIR` again although another one has replaced it, which stays in use; several allowed")
	c.Flags().BoolVar(&overrides.OlderState, "older-state", false, "for one start: use directories that are older copies, without the plan of catena recover")
	c.Flags().Lookup("older-state").Hidden = true
	c.Flags().BoolVar(&overrides.NewMasterKey, "new-cluster-secret", false, "for one start of a cluster's only node: create a cluster secret if no directory has a readable keys file; "+keys.MasterKeyLoss)
	c.Flags().BoolVar(&overrides.NewMasterKey, "new-master-key", false, "the name of --new-cluster-secret until release 0.3")
	c.Flags().Lookup("new-master-key").Hidden = true
	c.Flags().StringArrayVar(&overrides.RebuildIdentity, "rebuild-identity", nil, "for one start: write the damaged or missing identity file of `DIR` again, without the checks of catena recover")
	c.Flags().Lookup("rebuild-identity").Hidden = true
}
