package config

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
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
	Environ []string
	// UserID is os.Geteuid().
	UserID int
	// OwnsDir reports whether a directory belongs to that user. Optional.
	OwnsDir func(string) bool
	// ReadFile reads the config file and key files. The default is os.ReadFile.
	ReadFile func(string) ([]byte, error)
}

// Loaded is the result of Load.
type Loaded struct {
	Config
	// Sources has the source of each setting's value.
	Sources map[string]string
	// Warnings are messages about probable mistakes.
	Warnings []string
}

// Load merges the sources and validates the result. The error joins all problems. Even then,
// the returned Loaded can be printed.
func Load(in Input) (Loaded, error) {
	if in.ReadFile == nil {
		in.ReadFile = os.ReadFile
	}
	l := Loaded{Config: Default(), Sources: map[string]string{}}
	env, warnings := environment(in.Environ)
	l.Warnings = warnings
	file := in.File
	if file == "" {
		file = env[ConfigEnv]
	}
	entries, errs := readFile(file, in.ReadFile)
	for _, s := range settings() {
		if err := l.resolve(s, in, env, entries); err != nil {
			errs = append(errs, err)
		}
	}
	errs = append(errs, l.splitToken()...)
	errs = append(errs, l.readKeyFiles(in.ReadFile)...)
	errs = append(errs, l.Validate())
	return l, errors.Join(errs...)
}

// resolve sets one setting from the first source that has it.
func (l *Loaded) resolve(s setting, in Input, env map[string]string, entries map[string]entry) error {
	v := s.value(&l.Config)
	set := func(text, source, where string) error {
		l.Sources[s.name] = source
		return setText(s, v, text, where)
	}
	if s.name == "dirs" && len(in.Dirs) > 0 {
		// Set would split a path at its commas.
		l.Dirs, l.Sources[s.name] = slices.Clone(in.Dirs), "arguments"
		return nil
	}
	if in.Flags != nil {
		if f := in.Flags.given[s.name]; f != nil && len(f.texts) > 0 {
			return l.fromFlag(s, v, f)
		}
	}
	if text, ok := env[EnvName(s.name)]; ok {
		name := EnvName(s.name)
		return set(text, "environment "+name, "environment variable "+name)
	}
	if e, ok := entries[s.name]; ok {
		return l.fromFile(s, v, e, set)
	}
	l.Sources[s.name] = "default"
	if s.name == stateDirName {
		l.StateDir, l.Sources[s.name] = findStateDir(in)
	}
	return nil
}

// setText sets a value. Its error contains the text, unless the setting is secret.
func setText(s setting, v value, text, where string) error {
	err := v.Set(text)
	if err == nil {
		return nil
	}
	shown := fmt.Sprintf("%q", text)
	if s.secret {
		shown = "(secret)"
	}
	return fmt.Errorf("%s: %s is not valid: %w", where, shown, err)
}

// fromFlag sets a setting from the last occurrence of its flag, or a list from all of them.
// It validates every occurrence.
func (l *Loaded) fromFlag(s setting, v value, f *flagValue) error {
	source := "flag --" + s.name
	l.Sources[s.name] = source
	var errs []error
	for _, text := range f.texts {
		errs = append(errs, setText(s, v, text, source))
	}
	if _, ok := v.(multiValue); ok && errors.Join(errs...) == nil {
		errs = append(errs, setText(s, v, strings.Join(f.texts, ","), source))
	}
	return errors.Join(errs...)
}

// fromFile sets a setting from its entry in the file.
func (l *Loaded) fromFile(s setting, v value, e entry, set func(text, source, where string) error) error {
	where := fmt.Sprintf("%s:%d: %s", e.file, e.line, s.name)
	if _, ok := v.(multiValue); !ok && e.isList {
		return fmt.Errorf("%s: want one value, not a list", where)
	}
	if s.name == "dirs" && e.isList {
		l.Dirs, l.Sources[s.name] = e.texts, fmt.Sprintf("%s:%d", e.file, e.line)
		return nil
	}
	return set(strings.Join(e.texts, ","), fmt.Sprintf("%s:%d", e.file, e.line), where)
}

// readKeyFiles reads the secrets from AccessKeyFile, SecretKeyFile and JoinTokenFile.
func (l *Loaded) readKeyFiles(read func(string) ([]byte, error)) (errs []error) {
	for _, k := range []struct {
		name, file string
		value      *string
	}{{"access-key", l.AccessKeyFile, &l.AccessKey}, {"secret-key", l.SecretKeyFile, &l.SecretKey}, {"join-token", l.JoinTokenFile, &l.JoinToken}} {
		if k.file == "" {
			continue
		}
		if *k.value != "" {
			errs = append(errs, fmt.Errorf("both %s and %s-file are set: use one", k.name, k.name))
			continue
		}
		b, err := read(k.file)
		if failed, ok := errors.AsType[*os.PathError](err); ok && k.value == &l.JoinToken {
			err, l.JoinTokenFile = failed.Err, "" // the path may be a misplaced token
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s-file: %w", k.name, err))
			continue
		}
		// Editors and `echo` add a newline, which is not part of the key.
		*k.value = strings.TrimRight(string(b), "\r\n")
		l.Sources[k.name] = "file " + k.file
		if *k.value == "" {
			errs = append(errs, fmt.Errorf("%s-file: %s is empty", k.name, k.file))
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
		default:
			warnings = append(warnings, fmt.Sprintf("environment variable %s is not a setting and is ignored", name))
		}
	}
	slices.Sort(warnings)
	return env, warnings
}
