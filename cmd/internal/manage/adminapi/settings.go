package adminapi

// HostSettings compares the [settings that protect data](docs/reference/cluster.md#settings-that-must-agree), among the nodes that have
// responded.
type HostSettings struct {
	Differences []Setting `json:"differences,omitempty"`   // each with several values
	Unknown     []string  `json:"unknown_hosts,omitempty"` // the hosts that do not report their settings, because they run release 0.3 or earlier
}

// Setting has the values of a setting, the most common one first.
type Setting struct {
	Name   string         `json:"name"`
	Values []SettingValue `json:"values"`         // the most common one first
	Risk   string         `json:"risk,omitempty"` // what a difference costs, for people
}

// SettingValue is a value with the hosts that have it.
type SettingValue struct {
	Value string   `json:"value"` // for people; `on` or `off` for a switch or a file
	Hosts []string `json:"hosts"` // the hosts that have it
}
