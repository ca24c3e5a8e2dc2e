package input

import "fmt"

// SettingError is a problem with a setting. With the name, the caller can add where the setting was given.
type SettingError struct {
	Name string
	Err  error
}

func (e SettingError) Error() string { return e.Err.Error() }
func (e SettingError) Unwrap() error { return e.Err }

// Invalid returns a SettingError whose text begins with the name.
func Invalid(name, format string, args ...any) error {
	return SettingError{name, fmt.Errorf(name+": "+format, args...)}
}
