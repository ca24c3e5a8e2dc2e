package tablet

import (
	"slices"

	"catena/chain"
)

// NeededFeature returns the feature level that the value of a row, or the body of an entry, needs. It returns 0 if every release can
// read it. It reads only the header.
func NeededFeature(value []byte) uint32 {
	switch flags := incompatibleFlags(value); {
	case flags&flagChanges != 0:
		return chain.FeatureChanges
	case flags&flagCapacity != 0:
		return chain.FeatureCapacity
	case flags&flagImport != 0:
		return chain.FeatureImport
	case flags&flagEncrypted != 0:
		return chain.FeatureEncryption
	case flags&flagCoded != 0:
		return chain.FeatureCoding
	case flags&flagVersions != 0:
		return chain.FeatureVersions
	}
	return 0
}

func incompatibleFlags(value []byte) byte {
	if len(value) <= 2 {
		return 0
	}
	return value[2] // no compatible flag is defined, so the incompatible ones begin at the third byte
}

// incompatibleFlags returns the flags that a release must know to apply the rows.
func (r *Rows) incompatibleFlags() (flags byte) {
	for _, p := range r.Puts {
		if flags |= incompatibleFlags(p.Value); isVersionsKind(p.Key) {
			flags |= flagVersions
		}
	}
	if slices.ContainsFunc(r.Deletes, isVersionsKind) {
		flags |= flagVersions
	}
	if slices.ContainsFunc(r.Deletes, isChangeRow) {
		flags |= flagChanges
	}
	return flags
}

func isChangeRow(key []byte) bool { return len(key) > 0 && rowKind(key[0]).isChange() }

// isVersionsKind reports whether a row is of a kind that a release without versions never writes.
func isVersionsKind(key []byte) bool {
	return len(key) > 0 && slices.Contains([]rowKind{kindUsage, kindVersion, kindLookup, kindSetting}, rowKind(key[0]))
}
