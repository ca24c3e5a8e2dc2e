package recovery

// Way is a method to go on after a loss.
type Way string

// The ways that change something, from the gentlest to the harshest.
const (
	// Heal repairs lost objects with the chunks of a disk that was found.
	Heal Way = "heal"
	// RepairStore rebuilds the damaged parts of a stopped store from its intact ones.
	RepairStore Way = "repair_store"
	// RepairIdentity writes a damaged identity file again, from those of the other directories.
	RepairIdentity Way = "repair_identity"
	// RestoreBackup restores the masters or the keys from a backup. The masters then wait for every store.
	RestoreBackup Way = "restore_backup"
	// GiveUpAwaited lets such a restore go on without the stores that it waits for.
	GiveUpAwaited Way = "give_up_awaited"
	// RestartChains makes the working masters start each chain that is down from its newest replica, or else empty.
	RestartChains Way = "restart_chains"
	// Salvage keeps what verifies of a stopped store that has lost records.
	Salvage Way = "salvage"
	// NewHistory starts new masters with the directories that are left. The absent ones can never join again.
	NewHistory Way = "new_history"
)

// The ways that change nothing.
const (
	// Nothing means that no recovery is needed.
	Nothing Way = "nothing"
	// StopServer means that the running server cannot help, because it has no masters.
	StopServer Way = "stop_server"
	// Unknown means that the facts do not allow a choice yet.
	Unknown Way = "unknown"
	// ReturnDisk means that the cluster still waits for disks. A disk that was found can then return with all its data.
	ReturnDisk Way = "return_disk"
)

// Facts is everything on which the choice of a Way depends.
type Facts struct {
	// HasBackup and HasFoundDisks report what the operator has brought.
	HasBackup, HasFoundDisks bool
	// Running is nil if the server is stopped. Stopped applies only then.
	Running *RunningFacts
	Stopped StoppedFacts
}

// RunningFacts describes a server that runs.
type RunningFacts struct {
	// IsRestoring is set during a restore of the masters, which waits for AwaitedStores.
	IsRestoring   bool
	AwaitedStores int
	HasLeader     bool
	// KnowsChains is set if the following numbers are current.
	KnowsChains bool
	// RestartableChains counts the chains and coding groups that are down, and can start from an older replica or empty.
	// OtherDownChains counts the chains for which the masters offer neither.
	RestartableChains, OtherDownChains int
}

// StoppedFacts describes the directories of a server that is stopped.
type StoppedFacts struct {
	// RepairableStores have damage that a rebuild may mend without a loss.
	RepairableStores int
	// IncompleteStores have lost records. The other facts treat them as absent.
	IncompleteStores int
	// DamagedIdentities counts the directories whose identity file is damaged or missing, if another directory has one.
	// AreCurrent is set if spare files confirm that none of them is an older copy.
	DamagedIdentities int
	AreCurrent        bool
	// CanStart is set if a start would succeed, its masters would work, and no earlier recovery is unfinished.
	CanStart bool
	// IsBehind is set if the server is known to have had a newer state than these directories.
	IsBehind bool
	// IsOlderCopy is set if only the operator knows that.
	IsOlderCopy bool
	// HasOlderChains is set if a chain has only replicas that may lack writes. ChainsNeedHelp is also set if one has none, or
	// too few to take writes.
	HasOlderChains, ChainsNeedHelp bool
}

// Choose returns the gentlest way that helps. It is pure.
//
// RepairStore, RepairIdentity and Salvage change the facts. The caller then chooses again.
func Choose(f Facts) Way {
	switch {
	case f.HasBackup:
		return RestoreBackup
	case f.Running != nil:
		return f.Running.choose(f.HasFoundDisks)
	}
	return f.Stopped.choose()
}

func (f *RunningFacts) choose(hasFoundDisks bool) Way {
	waitsForDisks := f.AwaitedStores > 0 || f.RestartableChains > 0
	switch {
	case hasFoundDisks && waitsForDisks:
		return ReturnDisk
	case f.AwaitedStores > 0:
		return GiveUpAwaited
	case f.IsRestoring:
		return Unknown
	case !f.HasLeader:
		return StopServer
	case !f.KnowsChains:
		return Unknown
	case f.RestartableChains > 0:
		return RestartChains
	case f.OtherDownChains > 0:
		return Unknown
	case hasFoundDisks:
		return Heal
	}
	return Nothing
}

func (f *StoppedFacts) choose() Way {
	// A new identity makes a directory pass for current. That is safe if it is, or if the others have everything and outvote it.
	isIdentitySafe := !f.IsBehind && !f.IsOlderCopy && (f.AreCurrent || f.CanStart && !f.HasOlderChains)
	switch {
	case f.RepairableStores > 0:
		return RepairStore
	case f.DamagedIdentities > 0 && isIdentitySafe:
		return RepairIdentity
	case f.CanStart && !f.ChainsNeedHelp && !f.IsOlderCopy:
		return Nothing // the server salvages an incomplete store by itself, and fills it from the others
	case f.IncompleteStores > 0:
		return Salvage
	}
	return NewHistory
}
