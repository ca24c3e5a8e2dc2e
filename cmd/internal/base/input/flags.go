package input

import (
	"slices"
	"strconv"

	"github.com/spf13/pflag"
)

// Adapt makes a flag of pflag accept what this package does, if it is a bool, a duration or a path. A path is a flag whose
// usage calls its argument `file`, `directory` or `DIR`. warn is as for Paths.
func (e Env) Adapt(f *pflag.Flag, warn func(string)) {
	argument, _ := pflag.UnquoteUsage(f)
	var convert func(text string) ([]string, error)
	switch typ, isPath := f.Value.Type(), slices.Contains([]string{"file", "directory", "DIR"}, argument); {
	case typ == "bool":
		convert = func(text string) ([]string, error) {
			b, err := ParseBool(text)
			return []string{strconv.FormatBool(b)}, err
		}
	case typ == "duration":
		convert = func(text string) ([]string, error) {
			d, err := ParseDuration(text)
			return []string{d.String()}, err
		}
	case isPath && typ == "stringArray":
		convert = func(text string) ([]string, error) { return e.Paths(text, warn) }
	case isPath:
		convert = func(text string) ([]string, error) {
			path, err := e.Path(text, warn)
			return []string{path}, err
		}
	default:
		return
	}
	if f.DefValue == "0s" || f.DefValue == "[]" { // the help omits these only for the types of pflag
		f.DefValue = ""
	}
	f.Value = adapted{f.Value, convert}
}

// adapted is a flag that converts each text to those that its Value accepts.
type adapted struct {
	pflag.Value
	convert func(text string) ([]string, error)
}

func (a adapted) Set(text string) error {
	texts, err := a.convert(text)
	for i := 0; err == nil && i < len(texts); i++ {
		err = a.Value.Set(texts[i])
	}
	return err
}
