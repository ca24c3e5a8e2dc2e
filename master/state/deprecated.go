package state

import "catena/chain"

// The feature levels under their former names.
const (
	// Deprecated: use chain.FeatureDiscard.
	FeatureDiscard = chain.FeatureDiscard
	// Deprecated: use chain.FeatureRotate.
	FeatureRotate = chain.FeatureRotate
	// Deprecated: use chain.FeatureDamage.
	FeatureDamage = chain.FeatureDamage
	// Deprecated: use chain.FeatureServed.
	FeatureServed = chain.FeatureServed
	// Deprecated: use chain.FeatureStarted.
	FeatureStarted = chain.FeatureStarted
	// Deprecated: use chain.FeatureNodes.
	FeatureNodes = chain.FeatureNodes
	// Deprecated: use chain.FeatureGrowth.
	FeatureGrowth = chain.FeatureGrowth
	// Deprecated: use chain.FeatureDisableKeys.
	FeatureDisableKeys = chain.FeatureDisableKeys
	// Deprecated: use chain.FeatureQuotas.
	FeatureQuotas = chain.FeatureQuotas
	// Deprecated: use chain.NewestFeature.
	NewestFeature = chain.NewestFeature
)

// Outlook is a former name.
//
// Deprecated: use Explanation.
type Outlook = Explanation

// Look is a former name.
//
// Deprecated: use Explain.
func Look(st *State, obs Observed) Explanation { return Explain(st, obs) }

// LookAtFactor is a former name.
//
// Deprecated: use PreviewFactor.
func LookAtFactor(st *State, obs Observed, to uint8) (FactorChange, error) {
	return PreviewFactor(st, obs, to)
}

// CanForce checks a forced start that gives up no newer replica.
//
// Deprecated: use CheckForce.
func CanForce(st *State, obs Observed, id chain.ChainID, r chain.ReplicaID) error {
	return CheckForce(st, obs, id, r, false)
}
