package s3xml

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// requireCodes checks the error code for each content of a root element.
func requireCodes[T any](t *testing.T, decode func(io.Reader) (T, error), root string, codes map[string]string) {
	t.Helper()
	for content, want := range codes {
		_, err := decode(strings.NewReader("<" + root + ">" + content + "</" + root + ">"))
		require.Equal(t, want, code(err), content)
	}
}

// requireRoundTrips checks that each document is decoded as it was encoded.
func requireRoundTrips[T interface{ AppendXML([]byte) []byte }](t *testing.T, decode func(io.Reader) (T, error), docs ...T) {
	t.Helper()
	for _, want := range docs {
		got, err := decode(bytes.NewReader(want.AppendXML(nil)))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestVersioningConfiguration(t *testing.T) {
	x, err := DecodeVersioningConfiguration(strings.NewReader(
		`<VersioningConfiguration` + ns + `><MfaDelete>Enabled</MfaDelete><Status> Suspended </Status></VersioningConfiguration>`))
	require.NoError(t, err)
	require.Equal(t, VersioningConfiguration{Status: "Suspended", MFADelete: true}, x)
	requireCodes(t, DecodeVersioningConfiguration, "VersioningConfiguration", map[string]string{
		"": "", "<Status>enabled</Status>": "MalformedXML", "<MfaDelete>On</MfaDelete>": "MalformedXML", "<Other/>": "MalformedXML",
		"<Status>Enabled</Status><Status>Suspended</Status>": "MalformedXML",
	})
}

func TestObjectLockConfiguration(t *testing.T) {
	requireRoundTrips(t, DecodeObjectLockConfiguration,
		ObjectLockConfiguration{}, ObjectLockConfiguration{Mode: "GOVERNANCE", Days: 36500}, ObjectLockConfiguration{Mode: "COMPLIANCE", Years: 100})
	const enabled = "<ObjectLockEnabled>Enabled</ObjectLockEnabled>"
	rule := func(period string) string {
		return "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode>" + period + "</DefaultRetention></Rule>"
	}
	codes := map[string]string{}
	for _, period := range []string{"<Days>0</Days>", "<Days>36501</Days>", "<Years>-1</Years>", "<Years>101</Years>"} {
		codes[enabled+rule(period)] = "InvalidRetentionPeriod"
	}
	day := rule("<Days>1</Days>")
	for _, content := range []string{
		"", day, enabled + "<Rule/>", enabled + day + day, enabled + rule(""), enabled + rule("<Days>x</Days>"),
		enabled + rule("<Days>1</Days><Years>1</Years>"), enabled + strings.Replace(day, "GOVERNANCE", "governance", 1),
	} {
		codes[content] = "MalformedXML"
	}
	requireCodes(t, DecodeObjectLockConfiguration, "ObjectLockConfiguration", codes)
}

func TestRetentionAndLegalHold(t *testing.T) {
	requireRoundTrips(t, DecodeRetention, Retention{Mode: "COMPLIANCE", Until: time.Date(2140, 1, 2, 3, 4, 5, 6e6, time.UTC)})
	const mode, until = "<Mode>GOVERNANCE</Mode>", "<RetainUntilDate>2030-01-01T00:00:00+02:00</RetainUntilDate>"
	requireCodes(t, DecodeRetention, "Retention", map[string]string{
		"": "", mode + until: "", mode: "MalformedXML", until: "MalformedXML", "<Mode/>" + until: "MalformedXML",
		mode + "<RetainUntilDate>2030</RetainUntilDate>": "MalformedXML",
	})
	requireRoundTrips(t, DecodeLegalHold, LegalHold{"ON"}, LegalHold{"OFF"})
	requireCodes(t, DecodeLegalHold, "LegalHold", map[string]string{"": "MalformedXML", "<Status>on</Status>": "MalformedXML"})
}
