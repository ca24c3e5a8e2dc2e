package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/input/yamlfile"
)

// EnvPrefix is the prefix of Catena's environment variables.
const EnvPrefix = "CATENA_"

// ConfigEnv is the environment variable for the config file, like --config.
const ConfigEnv = EnvPrefix + "CONFIG"

// EnvName returns the environment variable of a setting.
func EnvName(name string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// Flags collects the flags of a command line for Load.
type Flags struct{ given map[string]*flagValue }

// Reset discards all values, so that the command line can be parsed again.
func (f *Flags) Reset() {
	for _, v := range f.given {
		v.texts = nil
	}
}

// flagValue collects the values of one flag. It implements pflag.Value.
type flagValue struct {
	texts []string
	typ   string
	shown string
}

// Set implements pflag.Value. It accepts any text and leaves validation to Load, because pflag
// stops at the first error and Load reports all of them.
func (f *flagValue) Set(s string) error {
	f.texts = append(f.texts, s)
	return nil
}

func (f *flagValue) String() string { return f.shown }

// Type implements pflag.Value.
func (f *flagValue) Type() string { return f.typ }

// IsBoolFlag reports whether --flag means --flag=true.
func (f *flagValue) IsBoolFlag() bool { return f.typ == "bool" }

// Spec describes a flag for pflag's VarPF. If Bool is set, the caller must set NoOptDefVal to
// "true".
type Spec struct {
	Name, Usage string
	Bool        bool
	Value       interface {
		Set(string) error
		String() string
		Type() string
	}
}

// NewFlags returns the flags of the named settings, or of all if none is named.
func NewFlags(only ...string) (*Flags, []Spec) {
	f := &Flags{given: map[string]*flagValue{}}
	var specs []Spec
	def := Default()
	for _, s := range settings() {
		if s.noFlag || s.secret || len(only) > 0 && !slices.Contains(only, s.name) {
			continue
		}
		v := s.value(&def)
		fv := &flagValue{typ: v.Type(), shown: v.String()}
		f.given[s.name] = fv
		specs = append(specs, Spec{Name: s.name, Usage: s.usage + " [$" + EnvName(s.name) + "]", Bool: v.Type() == "bool", Value: fv})
	}
	return f, specs
}

// Input is everything that Load reads.
type Input struct {
	// Flags is from NewFlags, or nil.
	Flags *Flags
	// Dirs are the command's arguments. They take precedence like a flag.
	Dirs []string
	// File is the value of --config. If it is empty, CATENA_CONFIG is used.
	File string
	// Environ is os.Environ().
	Environ input.Env
	// UserID is os.Geteuid().
	UserID int
	// OwnsDir reports whether a directory belongs to that user. Optional.
	OwnsDir func(string) bool
	// ReadFile reads the config file and key files. The default is input.ReadFile.
	ReadFile func(string) ([]byte, error)
	// Probe returns an error if the disk of a directory hangs. Optional.
	Probe func(dir string) error
	// WithoutSecret leaves a secret key of the file as it is written, for a command that signs nothing and must not wait for a disk.
	WithoutSecret bool
	// Adapter is optional.
	Adapter Adapter
}

// Loaded is the result of Load.
type Loaded struct {
	Config
	// Sources has the source of each setting's value.
	Sources map[string]string
	// Warnings are messages about probable mistakes.
	Warnings []string
	// dirsInFile is set if the config file has given the directories.
	dirsInFile bool
	// IsFileUnread is set if the config file could not be read or parsed, so that all its settings are missing.
	IsFileUnread bool
}

// loader is the state of Load.
type loader struct {
	Loaded
	in Input
	// places has the file that gave a setting its value, with the line if it has several.
	places map[string]string
	// invalid has the settings whose text was refused. Their further problems would only repeat that.
	invalid []string
	// deferred has arguments that are URLs, until the adapter has replaced them.
	deferred *given
}

// given is what one source has for a setting.
type given struct {
	// texts are the items of a list, or the occurrences of a flag.
	texts []string
	// source is for Loaded.Sources, and where for errors.
	source, where string
	// isList is set if the texts are separate items, even if they have commas.
	isList bool
	inFile bool
}

// maxProblems shortens the error for a long list in which each item has a problem.
const maxProblems = 100

// Load merges the sources and validates the result. The error joins all problems. Even then,
// the returned Loaded can be printed.
func Load(in Input) (Loaded, error) {
	if in.ReadFile == nil {
		in.ReadFile = input.ReadFile
	}
	env, warnings := environment(in.Environ)
	l := loader{Loaded: Loaded{Config: Default(), Sources: map[string]string{}, Warnings: warnings}, in: in, places: map[string]string{}}
	entries, errs := l.readFile(cmp.Or(in.File, env[ConfigEnv]))
	l.IsFileUnread = entries == nil && len(errs) > 0
	for _, s := range settings() {
		l.Sources[s.name] = "default"
		if g, ok := l.find(s, env, entries); ok {
			l.Sources[s.name] = g.source
			if s.name == "dirs" {
				l.dirsInFile = g.inFile
			}
			errs = append(errs, l.setOrDefer(s, g))
		} else if s.name == stateDirName {
			l.StateDir, l.Sources[s.name] = findStateDir(in)
		}
	}
	errs = append(errs, l.adapt()...)
	l.placeListeners()
	problems := slices.Concat(l.splitToken(), l.readKeyFiles(), l.problems())
	for _, err := range problems[:min(len(problems), maxProblems)] {
		errs = append(errs, l.locate(err))
	}
	if isPlaceholder(l.SecretKey) && l.Sources["secret-key"] != entries["secret-key"].source {
		l.warn("secret-key looks like a placeholder, but is used as it is: only the config file expands variables")
	}
	return l.Loaded, errors.Join(errs...)
}

func (l *loader) warn(message string) { l.Warnings = append(l.Warnings, message) }

// locate adds the place in a file to the problem of a setting. It returns nil for a repetition.
func (l *loader) locate(problem error) error {
	setting, _ := errors.AsType[input.SettingError](problem)
	if slices.Contains(l.invalid, setting.Name) {
		return nil
	}
	if place := l.places[setting.Name]; place != "" {
		return fmt.Errorf("%s: %w", place, problem)
	}
	return problem
}

// find returns the first source that has a setting.
func (l *loader) find(s setting, env map[string]string, entries map[string]given) (given, bool) {
	if s.name == "dirs" && len(l.in.Dirs) > 0 {
		return given{texts: l.in.Dirs, source: "arguments", where: "directory", isList: true}, true
	}
	if l.in.Flags != nil {
		if f := l.in.Flags.given[s.name]; f != nil && len(f.texts) > 0 {
			return given{texts: f.texts, source: "flag --" + s.name, where: "flag --" + s.name}, true
		}
	}
	if name := EnvName(s.name); env[name] != "" {
		return given{texts: []string{env[name]}, source: "environment " + name, where: "environment variable " + name}, true
	}
	g, ok := entries[s.name]
	l.places[s.name] = g.source
	return g, ok
}

// set sets a list from all texts, and another setting from the last one. It checks every text.
func (l *loader) set(s setting, g given) error {
	v := s.value(&l.Config)
	var all []string
	var errs []error
	for _, text := range g.texts {
		shown := fmt.Sprintf("%.200q", text)
		if s.secret || s.name == "join" {
			shown = "(secret)"
		}
		items, err := l.items(s, g, text)
		if err == nil {
			err = v.Set(strings.Join(items, ","))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %s is not valid: %w", g.where, shown, err))
			l.invalid = append(l.invalid, s.name)
			// Strings keep the text, so that Print shows it and no other check takes the setting for missing.
			items, _ = []string{text}, v.Set(text)
		} else if odd := input.OddCharacter(strings.Join(items, "")); odd != "" {
			l.warn(g.where + " has " + odd)
		}
		all = append(all, items...)
		if len(all) > maxItems {
			l.invalid = append(l.invalid, s.name)
			return fmt.Errorf("%s: %w", g.where, errManyItems)
		}
		if len(errs) == yamlfile.MaxErrors {
			break
		}
	}
	if items, ok := v.(*list); ok {
		*items = all // Set would split a directory at its commas
	} else if s.isList() && errs == nil {
		errs = append(errs, v.Set(strings.Join(all, ",")))
	}
	return errors.Join(errs...)
}

// readKeyFiles reads the secrets that are given as files.
func (l *loader) readKeyFiles() (errs []error) {
	for _, k := range []struct {
		name, file string
		value      *string
	}{
		{"access-key", l.AccessKeyFile, &l.AccessKey}, {"secret-key", l.SecretKeyFile, &l.SecretKey}, {"join-token", l.JoinTokenFile, &l.JoinToken},
		{"join-secret", l.JoinSecretFile, &l.JoinSecret},
		{"audit-webhook-token", l.AuditWebhook.TokenFile, &l.AuditWebhook.Token},
		{"console-oidc-client-secret", l.ConsoleOIDC.ClientSecretFile, &l.ConsoleOIDC.ClientSecret},
		{"ldap-bind-password", l.LDAP.BindPasswordFile, &l.LDAP.BindPassword},
	} {
		if k.file == "" {
			continue
		}
		if *k.value != "" {
			errs = append(errs, input.SettingError{Name: k.name, Err: fmt.Errorf("both %s and %s-file are set: use one", k.name, k.name)})
			continue
		}
		b, err := l.in.ReadFile(k.file)
		if failed, ok := errors.AsType[*os.PathError](err); ok && k.value == &l.JoinToken {
			err, l.JoinTokenFile = failed.Err, "" // the path may be a misplaced token
		} else if ok && k.value == &l.JoinSecret {
			err, l.JoinSecretFile = failed.Err, ""
		}
		if err != nil {
			errs = append(errs, input.Invalid(k.name+"-file", "%w", err))
			continue
		}
		*k.value, l.places[k.name] = strings.TrimSpace(input.Decode(b)), k.file
		l.Sources[k.name] = "file " + k.file
		if *k.value == "" {
			errs = append(errs, input.Invalid(k.name+"-file", "%s is empty", k.file))
		}
	}
	return errs
}

// environment returns Catena's variables that are not empty, and a warning for each that is not
// a setting, since it may be a typo. It ignores the variables that Kubernetes sets for a
// service called catena, and those of deploy/local.
func environment(environ []string) (env map[string]string, warnings []string) {
	known := map[string]bool{ConfigEnv: true}
	for _, s := range settings() {
		known[EnvName(s.name)] = true
	}
	env = map[string]string{}
	for _, kv := range environ {
		name, val, _ := strings.Cut(kv, "=")
		switch {
		case !strings.HasPrefix(name, EnvPrefix) || val == "":
		case known[name]:
			env[name] = val
		case strings.Contains(name, "_SERVICE_") || strings.Contains(name, "_PORT"):
		case strings.HasPrefix(name, "CATENA_LOCAL_") || strings.HasPrefix(name, "CATENA_PID_") || name == "CATENA_GATEWAYS":
		case strings.HasPrefix(name, "CATENA_SOURCE_"): // read by `catena migrate`
		default:
			warnings = append(warnings, fmt.Sprintf("environment variable %s is not a setting and is ignored", name))
		}
	}
	slices.Sort(warnings)
	return env, warnings
}
