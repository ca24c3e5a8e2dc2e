package config

// Description describes a setting for docs/reference/settings.md. Unlike Spec, it also exists for settings without a flag.
type Description struct {
	Name, Type, Default, Usage string
	HasFlag                    bool
}

// Descriptions returns all settings, in the order of the help.
func Descriptions() (all []Description) {
	def := Default()
	for _, s := range settings() {
		v := s.value(&def)
		all = append(all, Description{Name: s.name, Type: v.Type(), Default: v.String(), Usage: s.usage, HasFlag: !s.noFlag && !s.secret})
	}
	return all
}
