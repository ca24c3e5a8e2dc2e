package chain

// SSDUse says what the stores of ClassSSD hold in a cluster that also has other stores. Any value but the first needs FeatureLayouts.
type SSDUse string

const (
	// SSDsLikeOthers lets large objects fill an SSD like any other disk.
	SSDsLikeOthers SSDUse = ""
	// SSDsShared gives an SSD large objects too, but keeps room on it for the index.
	SSDsShared SSDUse = "shared"
	// SSDsForIndex keeps large objects off the SSDs.
	SSDsForIndex SSDUse = "index"
)
