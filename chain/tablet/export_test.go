package tablet

// IdentityRow returns the row of a record under IdentitiesKey.
func IdentityRow(name, value string) Put {
	return Put{Key: settingKey(IdentitiesKey, name), Value: encSetting(&Setting{Rev: 1, Value: []byte(value)})}
}
