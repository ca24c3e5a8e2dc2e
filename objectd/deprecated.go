package objectd

// InitialPace is a rate in bytes per second.
//
// Deprecated: copies have no fixed pace. See chain.RepairSettings.
const InitialPace = 4 << 20

// DecodeCost returns how much a number of decoded bytes counts in a CopyRate.
//
// Deprecated: decoded bytes count like copied ones.
func DecodeCost(bytes int64) int64 { return bytes }
