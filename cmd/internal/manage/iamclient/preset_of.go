package iamclient

// PresetOf is the inverse of PresetDocument. It returns no buckets for any other document.
func PresetOf(document, canonicalID string) (name string, buckets []string) {
	for _, name := range []string{"readonly", "readwrite", "writeonly"} {
		if buckets := presetBuckets(name, canonicalID, []byte(document)); buckets != nil {
			return name, buckets
		}
	}
	return "", nil
}
