package chain

import "cmp"

// DefaultRepairShare is the default of RepairSettings.Share.
const DefaultRepairShare = 40

// RepairSettings are what an operator has chosen for repairs. They need FeatureRepair. Zero selects the default of each.
type RepairSettings struct {
	// Share is the percentage of a disk's time that repairs get while clients compete for it, from 1 to 100.
	Share uint8 `json:"share,omitempty"`
	// Cap limits the bytes per second that each disk receives for repairs and moves. By default, there is no limit.
	Cap int64 `json:"cap,omitempty"`
	// ReplaceAfterMs is how long a store may be absent before its replicas are created elsewhere.
	ReplaceAfterMs int64 `json:"replace_after_ms,omitempty"`
}

// EffectiveShare returns Share, or its default.
func (s RepairSettings) EffectiveShare() int { return int(cmp.Or(s.Share, DefaultRepairShare)) }
