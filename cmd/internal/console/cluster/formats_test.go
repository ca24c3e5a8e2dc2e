package cluster

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/web"
)

var proseSamples = map[string]string{
	"data: PARTIAL OUTAGE: 2 chunks (9.0MiB)": "Partial outage: 2 chunks (9.0 MiB)",
	"run `catena plan add 4TiB` for 4TiB":     "Run <code>catena plan add 4TiB</code> for 4 TiB",
	"failed since 2030-01-01T00:00:00Z":       `Failed since <time datetime="2030-01-01T00:00:00Z" data-local>2030-01-01T00:00:00Z</time>`,
	"photos \"a `b` 1B <i>\"":                 "photos &#34;a `b` 1B &lt;i&gt;&#34;",
	"see docs/kms.md#the-token.":              `See <a href="` + web.ManualURL("docs/kms.md#the-token") + `">the manual</a>.`,
	"alpha:/mnt/4TiB is `<full>":              "alpha:/mnt/4TiB is `&lt;full&gt;",
}

func TestProse(t *testing.T) {
	for line, want := range proseSamples {
		require.EqualValues(t, want, prose(line))
	}
}

func FuzzProseHasOnlyItsOwnMarkup(f *testing.F) {
	for line := range proseSamples {
		f.Add(line)
	}
	safe := regexp.MustCompile(`^([^<>]|<code>[^<>]+</code>|<time datetime="[-:\dTZ]+" data-local>[^<>]+</time>|<a href="manual\?page=[-a-z/.#]+">the manual</a>)*$`)
	f.Fuzz(func(t *testing.T, line string) { require.Regexp(t, safe, string(prose(line))) })
}
