package input

import (
	"errors"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
)

// Size is a number of bytes.
type Size int64

// maxSize leaves room for sums.
const maxSize = 1 << 62

// ParseSize parses a number with an optional unit, in any letter case. K and KB are 1000 bytes, and Ki and KiB 1024.
func ParseSize(text string) (Size, error) {
	text = strings.TrimSpace(text)
	if strings.Contains(text, ",") { // the library would read 1,5GB as 15GB
		return 0, errors.New("want a size without a comma, like 1.5GiB or 1500MB")
	}
	text, negative := strings.CutPrefix(text, "-")
	n, err := humanize.ParseBigBytes(strings.TrimPrefix(text, "+")) // unlike ParseBytes, it is exact
	_, fraction, _ := strings.Cut(text, ".")
	lacksUnit := fraction != "" && !HasUnit(text)
	if err != nil || lacksUnit || !n.IsInt64() || n.Int64() > maxSize || negative && n.Sign() != 0 {
		return 0, errors.New("want a size, like 268435456, 256MiB or 1.5GB")
	}
	return Size(n.Int64()), nil
}

// ParseRate parses bytes a second: a size, with or without "/s".
func ParseRate(text string) (int64, error) {
	size, err := ParseSize(strings.TrimSuffix(text, "/s"))
	return int64(size), err
}

// HasUnit reports whether the text of a size has a unit.
func HasUnit(size string) bool { return strings.ContainsAny(strings.ToLower(size), "bkmgtpe") }

// String returns the exact size, in the largest unit in which it is a whole number.
func (s Size) String() string {
	n, unit := int64(s), ""
	for _, u := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if n > 0 && n%1024 == 0 {
			n, unit = n/1024, u
		}
	}
	return strconv.FormatInt(n, 10) + unit
}
