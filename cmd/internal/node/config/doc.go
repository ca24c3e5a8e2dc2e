// Package config loads the settings of `catena server` and of the commands that share them.
//
// The function settings lists each setting once. A setting named drain-delay has the flag
// --drain-delay, the environment variable CATENA_DRAIN_DELAY, and the key drain-delay in the
// YAML file. Flags take precedence over the environment, the environment over the file, and
// the file over the default. Lists are comma-separated in flags and in the environment, and may
// be sequences in YAML. A flag may also be repeated. A list from one source replaces that of a
// lower one. The default of the state directory depends on the user and on systemd.
//
// Parsing of the file is strict. Unknown keys, duplicate keys, and mappings or lists in place
// of a single value are errors with a line number.
//
// Package input parses the values. Load reports all problems at once.
// Errors and the output of Print never contain secrets.
package config
