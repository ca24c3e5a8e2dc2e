package adminapi

// HostSettings compares the settings that protect data among the nodes that have responded.
type HostSettings struct {
	Differences []Setting `json:"differences,omitempty"`
	// Unknown has the hosts whose release does not report its settings.
	Unknown []string `json:"unknown_hosts,omitempty"`
}

// Setting has the values of a setting, the most common one first.
type Setting struct {
	Name   string         `json:"name"`
	Values []SettingValue `json:"values"`
	// Risk describes what a difference costs.
	Risk string `json:"risk,omitempty"`
}

// SettingValue is a value with the hosts that have it.
type SettingValue struct {
	Value string   `json:"value"`
	Hosts []string `json:"hosts"`
}
