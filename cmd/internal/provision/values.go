package provision

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"catena/cmd/internal/admin"
	"catena/cmd/internal/anonymous"
	"catena/cmd/internal/input"
	"catena/cmd/internal/users"
)

// The server checks names and keys too. These checks find a mistake before anything is applied, and with its line.
var (
	parseUserName  = matching(`[\w+=,.@-]{1,64}`, "1 to 64 letters, digits and characters of _+=,.@-")
	parseLongName  = matching(`[\w+=,.@-]{1,128}`, "1 to 128 letters, digits and characters of _+=,.@-")
	parseAccessKey = matching(`[\w+.@-]{3,128}`, "3 to 128 letters, digits and characters of _+.@-")
	parseWord      = matching(`[^\s\pZ\pC,]+`, "one word for each item, as in [a, b]")
)

// matching compiles its pattern at the first use, because every command would otherwise pay for it.
func matching(pattern, want string) func(string) (string, error) {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("^" + pattern + "$") })
	return func(text string) (string, error) {
		if !compiled().MatchString(text) {
			return "", errors.New("want " + want)
		}
		return text, nil
	}
}

func verbatim(text string) (string, error) { return text, nil }

func optional[T any](parse func(string) (T, error)) func(string) (*T, error) {
	return func(text string) (*T, error) {
		v, err := parse(text)
		return &v, err
	}
}

func atLeast(least int64) func(string) (int64, error) {
	return func(text string) (int64, error) {
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil || n < least {
			return 0, fmt.Errorf("want a whole number of at least %d, without a unit", least)
		}
		return n, nil
	}
}

func parseLevel(text string) (anonymous.Level, error) {
	switch isPublic, err := input.ParseBool(text); {
	case err != nil:
		return anonymous.Parse(text)
	case isPublic:
		return anonymous.Read, nil
	}
	return anonymous.None, nil
}

func parsePolicyName(text string) (string, error) {
	if users.IsPreset(text) {
		return "", fmt.Errorf("%s is a preset: give a user `%[1]s: [BUCKET]`, or `%[1]s: [\"*\"]` for all buckets", text)
	}
	return parseLongName(text)
}

func parsePolicyReference(text string) (string, error) {
	if strings.HasPrefix(text, "arn:") {
		return text, nil
	}
	return parsePolicyName(text)
}

func parsePresetBucket(text string) (string, error) {
	if text == users.AllBuckets {
		return text, nil
	}
	if text == "true" || text == "false" {
		return "", errors.New(`want a list of buckets, or ["*"] for all`)
	}
	return text, admin.CheckBucketNames(text)
}

func parseSecretKey(text string) (string, error) {
	switch {
	case input.IsForeignPlaceholder(text):
		return "", errors.New("this is a placeholder that nothing has replaced: write ${NAME} for an environment variable")
	case input.OddCharacter(text) != "":
		return "", errors.New("the key has " + input.OddCharacter(text))
	case len(text) < 8 || len(text) > 128 || strings.Contains(text, "\n"):
		return "", errors.New("want one line of 8 to 128 characters")
	}
	return text, nil
}

// parseExpiry also accepts a date, which stands for its midnight UTC.
func parseExpiry(text string) (time.Time, error) {
	if t, err := time.Parse(time.DateOnly, text); err == nil {
		return t, nil
	}
	t, err := input.ParseTime(text)
	if err != nil {
		return t, fmt.Errorf("%w, or a date like 2030-12-31", err)
	}
	return t, nil
}
