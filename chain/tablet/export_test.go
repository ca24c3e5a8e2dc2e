package tablet

// IdentityRow returns the row of a record under IdentitiesKey.
func IdentityRow(name, value string) Put {
	return Put{Key: settingKey(IdentitiesKey, name), Value: encSetting(&Setting{Rev: 1, Value: []byte(value)})}
}

// WithoutGroups encodes a manifest row again as the releases at feature level 0 did.
func WithoutGroups(value []byte) []byte {
	m, err := decManifest(value)
	if err != nil {
		panic(err)
	}
	e := newValue()
	e.partSizes(1, m.Parts)
	e.extents(2, m.Extents)
	return e.value()
}

// EncodeManifest returns a manifest row.
var EncodeManifest = encManifest
