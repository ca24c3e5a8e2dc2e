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
