package config

// EventTarget is a target of events from the environment, in the terms of package events/target. Its Options contain secrets.
type EventTarget struct {
	Name, Kind string
	Options    map[string]string
}

// String returns the name and kind, so that a log line reveals no secret.
func (t EventTarget) String() string { return t.Name + ":" + t.Kind }
