package eventadmin

import (
	"strings"

	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
)

// Kind describes a kind of target.
type Kind struct {
	Name    string   `json:"kind"`
	Options []Option `json:"options"`
}

// Option describes an option that has an effect.
type Option struct {
	Name     string `json:"name"`
	Usage    string `json:"usage"`
	Default  string `json:"default,omitempty"`
	Required bool   `json:"required,omitempty"`
	Secret   bool   `json:"secret,omitempty"`
	// IsURL is set for a value that can contain a secret.
	IsURL bool `json:"-"`
	// GuardsSecrets is set for an option that decides who receives the target's secrets, or who can read them on their way.
	GuardsSecrets bool `json:"-"`
}

// Kinds returns the kinds with the names, or all if there is no name.
func Kinds(names ...string) (out []Kind, err error) {
	if len(names) == 0 {
		for _, kind := range target.Kinds {
			names = append(names, string(kind))
		}
	}
	for _, name := range names {
		kind, err := target.ParseKind(name)
		if err != nil {
			return nil, err
		}
		k := Kind{Name: string(kind)}
		for _, o := range target.Options(kind) {
			if !o.IsIgnored {
				k.Options = append(k.Options, optionOf(o))
			}
		}
		out = append(out, k)
	}
	return out, nil
}

func optionOf(o target.Option) Option {
	switch o.Type {
	case target.Bool:
		o.Usage += " (on or off)"
	case target.Choice:
		o.Usage += " (" + strings.Join(o.Choices, ", ") + ")"
	}
	return Option{
		Name: o.Name, Usage: o.Usage, Default: o.Default, Required: o.IsRequired, Secret: o.IsSecret,
		IsURL: o.Type == target.URL, GuardsSecrets: guardsSecrets(o),
	}
}

func guardsSecrets(o target.Option) bool {
	switch o.Type {
	case target.URL, target.Address, target.Addresses, target.File: // a CA or a client certificate turns TLS on
		return true
	}
	return strings.HasPrefix(o.Name, "tls") || o.Name == "sasl_mechanism"
}

// CheckSpec returns an error if no server would accept a target. The error quotes no value.
func CheckSpec(s adminapi.TargetSpec) error {
	_, err := targetOf(s).Normalize()
	return err
}

func targetOf(s adminapi.TargetSpec) target.Target {
	return target.Target{Name: s.Name, Kind: target.Kind(s.Kind), Form: target.Form(s.Form), Accounts: s.Accounts, Options: s.Options}
}
