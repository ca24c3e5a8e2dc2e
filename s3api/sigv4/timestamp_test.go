package sigv4

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func FuzzTimestampsParseAsInPackageTime(f *testing.F) {
	for _, s := range []string{"20130524T000000Z", "20240229T235959Z", "20230229T000000Z", "20130524T240000Z", "20130524t000000z",
		"20130524T000060Z", "2013-05-24T0000Z", "20130524T0:0000Z", "20130524T00000Z", "20130524T000000+", ""} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		want, err := time.Parse(dateLayout, s)
		got, ok := parseTimestamp(s)
		require.Equal(t, err == nil && want.Format(dateLayout) == s, ok)
		require.True(t, !ok || got.Equal(want))
	})
}
