package target

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
)

// Hidden stands in for a secret.
const Hidden = "***"

// minScrubbed is the length below which a secret would match ordinary words and numbers.
const minScrubbed = 4

// Redacted returns a copy that may be shown and logged.
func (t Target) Redacted() Target {
	shown := make(map[string]string, len(t.Options))
	for name, value := range t.Options {
		switch o, isKnown := find(t.Kind, name); {
		case !isKnown || o.IsSecret:
			shown[name] = Hidden
		case o.Type == URL:
			shown[name] = redactURL(value)
		default:
			shown[name] = value
		}
	}
	t.Options = shown
	return t
}

// redactURL hides the path too, because many receivers have their token there.
func redactURL(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return Hidden
	}
	shown := u.Scheme + "://"
	if u.User != nil {
		shown += Hidden + "@"
	}
	shown += u.Host
	if u.RequestURI() != "/" || u.Fragment != "" {
		shown += "/" + Hidden
	}
	return shown
}

// Address returns where the target is, without secrets. It is empty for a queue.
func (t Target) Address() string {
	for _, o := range Options(t.Kind) {
		if o.Type == URL || o.Type == Address || o.Type == Addresses {
			return t.Redacted().Options[o.Name]
		}
	}
	return ""
}

// Scrub replaces the target's secrets in a text, such as the error of a library.
func (t Target) Scrub(text string) string {
	var secrets []string
	for name, value := range t.Options {
		switch o, _ := find(t.Kind, name); {
		case o.IsSecret:
			_, token, _ := strings.Cut(value, " ")
			secrets = append(secrets, value, token)
		case o.Type == URL:
			text = strings.ReplaceAll(text, value, redactURL(value))
			secrets = append(secrets, secretsOfURL(value)...)
		}
	}
	// A secret that contains another must go first.
	slices.SortFunc(secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	for _, secret := range secrets {
		if len(secret) >= minScrubbed {
			text = strings.ReplaceAll(text, secret, Hidden)
		}
	}
	return text
}

func secretsOfURL(text string) []string {
	u, err := url.Parse(text)
	if err != nil {
		return nil
	}
	password, _ := u.User.Password()
	return []string{u.User.String(), password, u.Path, u.EscapedPath(), u.RawQuery}
}
