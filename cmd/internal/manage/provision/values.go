package provision

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/manage/anonymous"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
)

// The server checks names and keys too. These checks find a mistake before anything is applied, and with its line.
var (
	parseUserName  = parseField(query.UserName, "letters, digits and characters of _+=,.@-")
	parseLongName  = parseField(query.PolicyName, "letters, digits and characters of _+=,.@-")
	parseAccessKey = parseField(query.AccessKey, "letters, digits and characters of _+.@-")
	parseSecret    = parseField(query.SecretKey, "printable characters in one line")
)

func parseField(f query.Field, characters string) func(string) (string, error) {
	return func(text string) (string, error) {
		if !f.Accepts(text) {
			least, most := f.Length()
			return "", fmt.Errorf("want %d to %d %s", least, most, characters)
		}
		return text, nil
	}
}

func parseWord(text string) (string, error) {
	isSeparator := func(r rune) bool { return r == ',' || r == ' ' || !unicode.IsPrint(r) }
	if text == "" || strings.ContainsFunc(text, isSeparator) {
		return "", errors.New("want one word for each item, as in [a, b]")
	}
	return text, nil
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
	if iamclient.IsPreset(text) {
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
	if text == "true" || text == "false" {
		return "", errors.New(`want a list of buckets, or ["*"] for all`)
	}
	return text, iamclient.CheckPresetBucket(text)
}

func parseProviderGroup(text string) (string, error) {
	group, err := iam.ParseProviderGroup(text)
	if err != nil && strings.Contains(text, "=") {
		err = fmt.Errorf("%w; between brackets, a DN needs quotes", err)
	}
	return group, err
}

var errForeignPlaceholder = errors.New("this is a placeholder that nothing has replaced: write ${NAME} for an environment variable")

func parseSecretKey(text string) (string, error) {
	switch {
	case input.IsForeignPlaceholder(text):
		return "", errForeignPlaceholder
	case input.OddCharacter(text) != "":
		return "", errors.New("the key has " + input.OddCharacter(text))
	}
	return parseSecret(text)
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
