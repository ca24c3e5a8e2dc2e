package chain

// recoverySpan is the number of map versions and Raft terms that belong to one recovery number. It is a power of ten, so
// that people can read the recovery number from a version.
const recoverySpan = 1_000_000_000_000

// MaxRecovery is the highest recovery number. It keeps map versions exact for JSON readers that use floating point.
const MaxRecovery = 9000

// RecoveryOf returns the recovery number of the masters that issued a map version or Raft term.
func RecoveryOf(versionOrTerm uint64) uint32 { return uint32(versionOrTerm / recoverySpan) }

// FirstOfRecovery returns the first map version and Raft term for a recovery number. It exceeds every version and
// term that earlier masters used.
func FirstOfRecovery(recovery uint32) uint64 { return uint64(recovery) * recoverySpan }
