package target

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"catena/cmd/internal/base/input"
)

const maxValue = 8 << 10

var (
	validName   = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,79}$`)
	validOption = regexp.MustCompile(`^[a-z_-]{1,40}$`)
)

// InvalidError is the reason why a target is not valid. It never has the value of an option, which may be a secret.
type InvalidError struct {
	// Option is empty if the reason is about the whole target.
	Option, Reason string
}

func (e *InvalidError) Error() string {
	if e.Option == "" {
		return e.Reason
	}
	return "option " + e.Option + " " + e.Reason
}

var errQueueName = &InvalidError{Reason: "the name of a queue has 1 to 80 letters, digits, underscores and hyphens, and begins with no hyphen; SQS allows no dots"}

// CheckNew returns an *InvalidError if a normalized target may not be created any more. Normalize accepts it, because an earlier
// release may have stored it.
func (t Target) CheckNew() error {
	if t.Kind == Queue && strings.Contains(t.Name, ".") {
		return errQueueName
	}
	return nil
}

// Normalize validates a target. It returns a copy in canonical spelling, without empty and ignored options.
// The default form is Amazon. The error is an *InvalidError.
func (t Target) Normalize() (Target, error) {
	kind, err := ParseKind(string(t.Kind))
	if err != nil {
		return Target{}, err
	}
	if !validName.MatchString(t.Name) && kind == Queue {
		return Target{}, errQueueName
	}
	if !validName.MatchString(t.Name) {
		return Target{}, &InvalidError{Reason: "the name of a target has 1 to 80 letters, digits, underscores, hyphens and dots, and begins with no hyphen or dot"}
	}
	form := cmp.Or(Form(strings.ToLower(string(t.Form))), Amazon)
	if form != Amazon && form != MinIO {
		return Target{}, &InvalidError{Reason: fmt.Sprintf("%.40q is not a form of messages: use amazon or minio", t.Form)}
	}
	out := Target{Name: t.Name, Kind: kind, Form: form, Accounts: slices.Compact(slices.Sorted(slices.Values(t.Accounts)))}
	if out.Options, err = normalizeOptions(kind, t.Options); err != nil {
		return Target{}, err
	}
	if err := out.checkTogether(); err != nil {
		return Target{}, err
	}
	return out, nil
}

// Equal reports whether two normalized targets are the same, with their secrets.
func (t Target) Equal(u Target) bool {
	return t.ID() == u.ID() && t.Form == u.Form && slices.Equal(t.Accounts, u.Accounts) && maps.Equal(t.Options, u.Options)
}

func normalizeOptions(kind Kind, given map[string]string) (map[string]string, error) {
	out := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		o, isKnown := find(kind, name)
		if !isKnown {
			return nil, unknownOption(kind, name)
		}
		if o.IsIgnored || given[name] == "" {
			continue
		}
		value, err := o.normalize(given[name])
		if err != nil {
			return nil, &InvalidError{Option: name, Reason: err.Error()}
		}
		out[name] = value
	}
	for _, o := range Options(kind) {
		if o.IsRequired && out[o.Name] == "" {
			return nil, &InvalidError{Option: o.Name, Reason: "is required: " + o.Usage}
		}
	}
	return out, nil
}

func unknownOption(kind Kind, name string) error {
	var names []string
	for _, o := range Options(kind) {
		if !o.IsIgnored {
			names = append(names, o.Name)
		}
	}
	if !validOption.MatchString(name) { // it may be a misplaced secret
		name = Hidden
	}
	return &InvalidError{Option: name, Reason: fmt.Sprintf("is unknown: the kind %s has %s", kind, strings.Join(names, ", "))}
}

// normalize returns the canonical spelling of a value. An error completes the sentence "option NAME ...".
func (o Option) normalize(value string) (string, error) {
	switch {
	case len(value) > maxValue:
		return "", fmt.Errorf("is longer than %d bytes", maxValue)
	case !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl):
		return "", errors.New("has a control character, such as a line break, or is not UTF-8")
	case o.IsSecret && value == Hidden, o.Type == URL && strings.Contains(value, Hidden):
		return "", errors.New("has " + Hidden + " in place of a secret: set the real value")
	}
	switch o.Type {
	case Bool:
		return normalizeBool(value)
	case Number:
		n, err := strconv.ParseUint(value, 10, 63)
		if err != nil {
			return "", errors.New("must be a whole number, 0 or more")
		}
		return strconv.FormatUint(n, 10), nil
	case Duration:
		if d, err := input.ParseDuration(value); err != nil || d < 0 {
			return "", errors.New("must be a duration, such as 30s")
		}
	case Choice:
		value = strings.ToLower(value)
		if !slices.Contains(o.Choices, value) {
			return "", errors.New("must be one of " + strings.Join(o.Choices, ", "))
		}
	case URL:
		if u, err := url.Parse(value); err != nil || !slices.Contains(o.Choices, u.Scheme) || !isAddress(u.Host) {
			return "", errors.New("must be a URL with a host that begins with " + strings.Join(o.Choices, ":// or ") + "://")
		}
	case Address, Addresses:
		return o.normalizeAddresses(value)
	}
	return value, nil
}

func normalizeBool(value string) (string, error) {
	isOn, err := input.ParseBool(value)
	switch {
	case err != nil:
		return "", errors.New("must be on or off")
	case isOn:
		return "on", nil
	}
	return "off", nil
}

func (o Option) normalizeAddresses(value string) (string, error) {
	list := splitList(value)
	if len(list) == 0 || slices.ContainsFunc(list, func(a string) bool { return !isAddress(a) }) {
		return "", errors.New("must be HOST:PORT, without a scheme, user or path")
	}
	if o.Type == Address && len(list) > 1 {
		return "", errors.New("must be one HOST:PORT")
	}
	return strings.Join(list, ","), nil
}

func isAddress(text string) bool {
	u, err := url.Parse("//" + text)
	if err != nil || u.Host != text || u.Hostname() == "" {
		return false
	}
	port, err := strconv.ParseUint(cmp.Or(u.Port(), "1"), 10, 16)
	return err == nil && port > 0
}
