package cli

import (
	"fmt"
	"strings"

	"catena/cmd/internal/base/input"
)

// ReadKey returns a key of another server from a variable, or from the file that VARIABLE_FILE names. role is that of the server.
func (env Env) ReadKey(variable, role string) (key string, err error) {
	key = env.Environ.Get(variable)
	if file := env.Environ.Get(variable + "_FILE"); file != "" {
		if key != "" {
			return "", fmt.Errorf("both %s and %[1]s_FILE are set", variable)
		}
		if file, err = env.Path(file); err == nil {
			key, err = input.ReadText(file)
		}
		if err != nil {
			return "", fmt.Errorf("%s_FILE: %w", variable, err)
		}
	}
	key = strings.TrimSpace(key)
	if key == "" {
		return "", fmt.Errorf("no keys for the %s: set %s or %[2]s_FILE", role, variable)
	}
	return key, nil
}
