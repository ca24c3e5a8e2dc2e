package chain

// SSDUse is what the stores of ClassSSD hold in a cluster that also has other stores. Any value but the first needs FeatureLayouts.
type SSDUse string

const (
	// SSDsLikeOthers lets large objects fill an SSD like any other disk.
	SSDsLikeOthers SSDUse = ""
	// SSDsShared puts large objects on an SSD too, but keeps room on it for the index.
	SSDsShared SSDUse = "shared"
	// SSDsForIndex keeps large objects off the SSDs.
	SSDsForIndex SSDUse = "index"
)

// minKeptForIndex is enough for the log's next segments, and for the chunks that arrive before a replica learns of its limit.
const minKeptForIndex = 256 << 20

// KeptForIndex returns the free space that new chunks leave on a store of a class. capacity is the store's space, free or in use.
func (u SSDUse) KeptForIndex(class string, capacity int64) int64 {
	if u == SSDsLikeOthers || class != ClassSSD {
		return 0
	}
	return max(capacity/4, minKeptForIndex)
}

// KeptFromShards returns the free space that new shards leave on any store. A group may need even the smallest disk, and fill it
// faster than its tablets can leave. They would then refuse all new objects, although the data chains have room for copies.
// The result exceeds a segment, because stores take those as a whole.
func KeptFromShards(capacity int64) int64 { return max(min(capacity/4, 12*MaxChunk), 0) }
