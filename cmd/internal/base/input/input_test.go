package input

import (
	"math"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"pgregory.net/rapid"

	"catena/bench"
	"catena/cmd/internal/base/phrase"
)

// check requires that a parser returns the given values, and refuses the other texts.
func check[T any](t *testing.T, parse func(string) (T, error), accepted map[string]T, refused ...string) {
	t.Helper()
	for text, want := range accepted {
		got, err := parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range refused {
		_, err := parse(text)
		require.Error(t, err, text)
	}
}

// readsBack requires that a parser returns want for a text.
func readsBack[T any](t require.TestingT, parse func(string) (T, error), text string, want T) {
	got, err := parse(text)
	require.NoError(t, err, text)
	require.Equal(t, want, got, text)
}

func TestTextInEveryEncoding(t *testing.T) {
	const want = "a: é😀\n\n  b\n"
	path := filepath.Join(t.TempDir(), "f")
	for _, e := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM, utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), utf32.UTF32(utf32.BigEndian, utf32.UseBOM),
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
	} {
		for _, end := range []string{"\n", "\r\n", "\r", " \t\r\n", "\n\ufeff"} {
			file, err := e.NewEncoder().Bytes([]byte(strings.ReplaceAll(want, "\n", end)))
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(path, file, 0o600))
			readsBack(t, ReadText, path, want)
		}
	}
	require.Equal(t, "# caf\xe9", Decode([]byte("# caf\xe9")), "a comment may be in any encoding")
	_, err := ReadText("/dev/zero")
	require.ErrorContains(t, err, "larger than 8MiB")
}

func TestSizes(t *testing.T) {
	check(t, ParseSize, map[string]Size{
		"0": 0, "-0": 0, "12": 12, "12B": 12, "010": 10, "+1KiB": 1024, " 64 MiB": 64 << 20, "2TiB": 2 << 40, "4611686018427387903": 1<<62 - 1,
		"10GB": 10e9, "10G": 10e9, "10gb\r": 10e9, "10Gi": 10 << 30, "1.5GiB": 1536 << 20, "20.0GiB": 20 << 30, "1.5TB": 1.5e12, "4.1GB": 4.1e9, "1\u00a0kB": 1000,
	}, "", "-1", "x", "GB", "9999999TiB", "1ZB", "1,5GB", "1,024", "1.5", "1.2.3GB", "1e3", "0x10", "1 000", "10GBit")
}

func TestDurations(t *testing.T) {
	const day = 24 * time.Hour
	check(t, ParseDuration, map[string]time.Duration{
		"0": 0, "-1s": -time.Second, "1m30s": 90 * time.Second, "5ms": 5 * time.Millisecond, "2µs": 2 * time.Microsecond, "14d": 14 * day, "1w": 7 * day,
		"1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, " 1 day 12 Hours\r": 36 * time.Hour, "24H": day, "30 min": 30 * time.Minute, "2 weeks": 14 * day, "5 secs": 5 * time.Second,
	}, "", "30", "1M", "1mo", "1 month", "1y", "1 5m", "1,5h", "99999w", "12:30")
}

func TestTimes(t *testing.T) {
	at := time.Date(2027, 1, 2, 1, 8, 0, 0, time.UTC)
	accepted := map[string]time.Time{"2027-01-02T01:08:00.25Z": at.Add(time.Second / 4), "2027-01-02 01:08:29 UTC": at.Add(29 * time.Second)}
	for _, text := range []string{
		"2027-01-02T01:08Z", "2027-01-02t01:08:00z", "2027-01-02 02:08 +01:00", "2027-01-02 02:08:00+0100", "2027-01-01T20:08-05", " 2027-01-02  01:08 gmt",
		"20270102T010800Z", "Sat, 02 Jan 2027 01:08:00 GMT", "Sat Jan  2 01:08:00 UTC 2027", "2027-01-02 02:08:00 +0100 CET",
	} {
		accepted[text] = at
	}
	check(t, ParseTime, accepted, "", "2027-01-02", "2027-01-02 01:08:00", "2027-01-02 01:08:00 CST", "Sat, 02 Jan 2027 01:08:00 EST", "01/02/2027 01:08 UTC", "2027-02-30T01:08Z")
}

func TestBooleans(t *testing.T) {
	check(t, ParseBool, map[string]bool{"true": true, "T": true, "1": true, "Yes": true, "on\r": true, "FALSE": false, "0": false, "no": false, "Off": false}, "", "2", "maybe")
}

func TestAddresses(t *testing.T) {
	check(t, ParseAddress, map[string]Address{
		"127.0.0.1:9000": {"127.0.0.1", "9000", ""}, ":0": {"", "0", ""}, "[::]:9000": {"::", "9000", ""}, "[fe80::1%Eth0]:80": {"fe80::1%Eth0", "80", ""},
		"::1": {"::1", "", ""}, "[::1]": {"::1", "", ""}, " NAS.local:9000\r": {"nas.local", "9000", ""}, "s3_1.example.": {"s3_1.example.", "", ""},
		"http://127.0.0.1:9001": {"127.0.0.1", "9001", "http"}, "HTTPS://Host/": {"host", "", "https"},
	}, "", "9005", "h:", "h:http", "h:+1", "h:65536", "a b:1", "256.0.0.-1:1", "a..b", "[::1", "[]", "http://", "ftp://h:1", "http://h:1/b", "http://u@h:1", strings.Repeat("a", 64))
}

var testEnv = Env{"HOME=/home/u", "A=a", "EMPTY=", "NESTED=${A}", "DISKS=/d{1...2}"}

func TestVariables(t *testing.T) {
	check(t, testEnv.Expand, map[string]string{
		"${A}": "a", "x${A}y${A}": "xaya", "${A:-b}": "a", "${EMPTY:-b}": "b", "${UNSET:-}": "", "${NESTED}": "${A}", "$${A}": "${A}",
		"pa$A$$word": "pa$A$$word", "a${b": "a${b", "${1}": "${1}",
	}, "${UNSET}", "${EMPTY}", "${A}${UNSET}", "${A:?}", "${env.A}", "${UNSET:-${A}}")
}

func TestPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	me, err := user.Current()
	require.NoError(t, err)
	var warnings []string
	paths := func(text string) (string, error) {
		all, err := testEnv.Paths(text, func(w string) { warnings = append(warnings, w) })
		return strings.Join(all, " "), err
	}
	check(t, paths, map[string]string{
		"~": "/home/u", "~/d": "/home/u/d", "~" + me.Username + "/d": me.HomeDir + "/d", "$HOME/state": "/home/u/state", "/x/$A/y${A}": "/x/a/ya", "${UNSET:-/x/y}/z": "/x/y/z",
		"data{1...4}": "data1 data2 data3 data4", "d{9..10}": "d9 d10", "d{09...10}": "d09 d10", "/sd{a...b}/{1...2}": "/sda/1 /sda/2 /sdb/1 /sdb/2", "${DISKS}": "/d1 /d2",
		"": "", "-": "-", "1": "1", "f": "f", "./false": "./false", "./~": "./~", "a~/b$A/c$/{x}": "a~/b$A/c$/{x}",
	}, "$UNSET/d", "~no-such-user/d", "d{4...1}", "d{1...x}", "d{A...z}", "d{1...2000}", "{1...99}{1...99}", "false", "Off", "none",
		"http://minio{1...4}/data", "${UNSET:-https://h/d}", "disk*/d", "~/d*", "d{1,2}/x", "d{1", "stdout")
	require.Empty(t, warnings)

	for name, text := range map[string]string{"http:": "http://h/lost", "disk*": "disk*/lost", "d{1,2}": "d{1,2}/lost", "d{1": "d{1", "stdout": "stdout"} {
		require.NoError(t, os.Mkdir(name, 0o700))
		readsBack(t, paths, text, text)
	}

	for name, text := range map[string]string{"~": "~/lost", "data{1...4}": "data{1...4}", "$HOME": "$HOME/state", "x/${UNSET}": "x/${UNSET}/d", "false": "false"} {
		require.NoError(t, os.MkdirAll(name, 0o700))
		warnings = nil
		readsBack(t, paths, text, text)
		require.Len(t, warnings, 1, text)
	}
	_, err = testEnv.Path("d{1...2}", nil)
	require.ErrorContains(t, err, "want one path")
}

func TestReadsWhatCatenaPrints(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64Range(0, 1<<22).Draw(t, "number") << rapid.IntRange(0, 40).Draw(t, "shift")
		readsBack(t, ParseSize, Size(n).String(), Size(n))
		readsBack(t, ParseSize, bench.FormatSize(n), Size(n))
		rounded, err := ParseSize(phrase.FormatSize(n))
		require.NoError(t, err)
		require.InDelta(t, n, int64(rounded), float64(n)/20)

		d := time.Duration(rapid.Int64Min(math.MinInt64+1).Draw(t, "duration"))
		readsBack(t, ParseDuration, d.String(), d)

		at := time.Unix(0, rapid.Int64Min(0).Draw(t, "time")).UTC()
		local := at.In(time.FixedZone("CET", 900*rapid.IntRange(-48, 56).Draw(t, "zone")))
		for _, text := range []string{at.String(), local.String(), at.Format(time.RFC3339Nano), local.Format(time.RFC3339Nano)} {
			readsBack(t, ParseTime, text, at)
		}
		readsBack(t, ParseTime, local.Format(time.RFC3339), at.Truncate(time.Second))
		readsBack(t, ParseTime, at.Format(http.TimeFormat), at.Truncate(time.Second))

		text := rapid.StringOf(rapid.RuneFrom([]rune("$${}A:-"))).Draw(t, "text")
		readsBack(t, testEnv.Expand, Escape(text), text)
	})
}

// fuzz runs a property on texts that start from the seeds.
func fuzz(f *testing.F, property func(t *testing.T, text string), seeds ...string) {
	for _, s := range seeds {
		f.Add(s)
	}
	f.Fuzz(property)
}

func FuzzDecode(f *testing.F) {
	fuzz(f, func(t *testing.T, text string) {
		got := Decode([]byte(text))
		require.NotContains(t, got, "\r")
		require.NotContains(t, got, " \n")
		require.True(t, utf8.ValidString(got) || !utf8.ValidString(text))
	}, "\ufeffa \r\n", "\xff\xfea\x00\n", "\x00\x00\xfe\xff\x00")
}

func FuzzSize(f *testing.F) {
	fuzz(f, func(t *testing.T, text string) {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 && n < 1<<52 {
			readsBack(t, ParseSize, text+"KiB", Size(n<<10))
		}
		if n, err := ParseSize(text); err == nil {
			readsBack(t, ParseSize, n.String(), n)
		}
	}, "1.5GB", "+007")
}

func FuzzDuration(f *testing.F) {
	fuzz(f, func(t *testing.T, text string) {
		// The standard parser wraps around at twice its range.
		if d, err := time.ParseDuration(text); err == nil && len(text) < 19 {
			readsBack(t, ParseDuration, text, d)
		}
		if d, err := ParseDuration(text); err == nil {
			readsBack(t, ParseDuration, d.String(), d)
		}
	}, "1 day 2h", "-.5ms3μs")
}

func FuzzTime(f *testing.F) {
	fuzz(f, func(t *testing.T, text string) {
		got, err := ParseTime(text)
		if want, strictErr := time.Parse(time.RFC3339, text); strictErr == nil {
			require.NoError(t, err)
			require.Equal(t, want.UTC(), got)
		}
	}, "2027-01-02T01:08:00.5+01:00", "2027-01-02 01:08 UTC")
}

func FuzzBool(f *testing.F) {
	fuzz(f, func(t *testing.T, text string) {
		if want, err := strconv.ParseBool(text); err == nil {
			readsBack(t, ParseBool, text, want)
		}
	}, "True", "f")
}

func FuzzAddress(f *testing.F) {
	fuzz(f, func(t *testing.T, text string) {
		if a, err := ParseAddress(text); err == nil && a.Port != "" {
			readsBack(t, ParseAddress, a.String(), Address{Host: a.Host, Port: a.Port})
		}
	}, "http://Host:1/", "[fe80::1%eth0]:80")
}

func FuzzPaths(f *testing.F) {
	fuzz(f, func(t *testing.T, text string) {
		readsBack(t, testEnv.Expand, Escape(text), text)
		if paths, err := testEnv.Paths(text, func(string) {}); err == nil {
			require.True(t, len(paths) >= 1 && len(paths) <= maxPaths)
			require.True(t, strings.ContainsAny(text, "~${") || paths[0] == text)
		}
	}, "~/d{1...3}/${A:-x}", "$$${A}", "/plain")
}
