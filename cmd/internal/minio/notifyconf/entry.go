package notifyconf

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/events/target"
)

const (
	subsystemPrefix = "notify_"
	// DefaultName is the name of a target for which a set-up has none.
	DefaultName = "_"
	// EnableKey turns a target on or off. It is no option of the target.
	EnableKey = "enable"
)

// Entry describes a target in MinIO's words. Its Values contain secrets.
type Entry struct {
	// Subsystem is a word such as notify_webhook.
	Subsystem, Name string
	Values          map[string]string
}

// String returns the entry's key, as in notify_webhook:primary.
func (e Entry) String() string {
	if e.Name == DefaultName {
		return e.Subsystem
	}
	return e.Subsystem + ":" + e.Name
}

// IsNotification reports whether the entry is about events, of whatever kind.
func (e Entry) IsNotification() bool { return strings.HasPrefix(e.Subsystem, subsystemPrefix) }

// Kinds has the kinds that both Catena and MinIO have. It is read-only.
var Kinds = []target.Kind{target.Webhook, target.Kafka, target.AMQP, target.NATS, target.Redis}

// Subsystem returns MinIO's subsystem for a kind.
func Subsystem(kind target.Kind) string { return subsystemPrefix + string(kind) }

// Kind returns the kind of the entry's target, or an error that names the subsystem.
func (e Entry) Kind() (target.Kind, error) {
	kind := target.Kind(strings.TrimPrefix(e.Subsystem, subsystemPrefix))
	switch {
	case !e.IsNotification():
		return "", fmt.Errorf("the subsystem %.40q is not supported: Catena has only those of event targets, such as notify_webhook", e.Subsystem)
	case !slices.Contains(Kinds, kind):
		return "", fmt.Errorf("targets of the kind %.40q are not supported: Catena has webhook, kafka, amqp, nats and redis", kind)
	}
	return kind, nil
}

// IsEnabled reports whether the target is turned on. As in MinIO's configuration, that is the default.
func (e Entry) IsEnabled() (bool, error) {
	if e.Values[EnableKey] == "" {
		return true, nil
	}
	isOn, err := input.ParseBool(e.Values[EnableKey])
	if err != nil {
		return false, fmt.Errorf("%s must be on or off", EnableKey)
	}
	return isOn, nil
}

// Target returns the normalized target that the entry describes by itself.
func (e Entry) Target() (target.Target, error) {
	kind, err := e.Kind()
	if err != nil {
		return target.Target{}, err
	}
	return e.Update(target.Target{Name: e.Name, Kind: kind, Form: target.MinIO})
}

// Update returns a normalized copy of a target with the entry's values. An empty value removes an option.
func (e Entry) Update(t target.Target) (target.Target, error) {
	options := map[string]string{}
	maps.Copy(options, t.Options)
	for key, value := range e.Values {
		_, isKnown := findOption(t.Kind, key)
		// MinIO lists all keys of a subsystem, and other releases have further ones.
		if key != EnableKey && (isKnown || !isUnset(value)) {
			options[key] = value
		}
	}
	t.Options = options
	return t.Normalize()
}

func isUnset(value string) bool { return slices.Contains([]string{"", "off", "0", "0s"}, value) }

func findOption(kind target.Kind, name string) (target.Option, bool) {
	all := target.Options(kind)
	i := slices.IndexFunc(all, func(o target.Option) bool { return o.Name == name })
	if i < 0 {
		return target.Option{}, false
	}
	return all[i], true
}
