package notifyconf

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/events/target"
)

// enableVariable matches the variable that declares a target. A name keeps its case.
var enableVariable = regexp.MustCompile(`^MINIO_NOTIFY_([A-Z]+)_ENABLE(?:_(.+))?$`)

// Declared is a target that variables describe.
type Declared struct {
	Entry
	// Variables has the name of the variable for each key of Values.
	Variables map[string]string
}

// FromVariables returns the targets that have a variable MINIO_NOTIFY_KIND_ENABLE or MINIO_NOTIFY_KIND_ENABLE_NAME, whatever
// its value is. For an unsupported kind, Values has only EnableKey.
func FromVariables(variables map[string]string) (all []Declared) {
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		m := enableVariable.FindStringSubmatch(name)
		if m == nil {
			continue
		}
		kind := target.Kind(strings.ToLower(m[1]))
		d := Declared{Entry{Subsystem(kind), DefaultName, map[string]string{}}, map[string]string{}}
		suffix := ""
		if m[2] != "" {
			d.Name, suffix = m[2], "_"+m[2]
		}
		read := func(key string) {
			variable := "MINIO_NOTIFY_" + m[1] + "_" + strings.ToUpper(key) + suffix
			if value := variables[variable]; value != "" {
				d.Values[key], d.Variables[key] = value, variable
			}
		}
		read(EnableKey)
		for _, o := range target.Options(kind) {
			read(o.Name)
		}
		if d.Values[EnableKey] != "" {
			all = append(all, d)
		}
	}
	return all
}

var exportedVariable = regexp.MustCompile(`(?m)^# (MINIO_NOTIFY_[^=\s]+)=(.*)$`)

// ExportedVariables returns the variables of a MinIO, which its exported configuration has as comments.
func ExportedVariables(text string) map[string]string {
	variables := map[string]string{}
	for _, m := range exportedVariable.FindAllStringSubmatch(text, -1) {
		variables[m[1]] = strings.TrimSpace(m[2])
	}
	return variables
}
