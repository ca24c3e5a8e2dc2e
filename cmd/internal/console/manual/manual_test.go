package manual

import (
	"cmp"
	"html"
	"io/fs"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/web"
	"catena/docs"
)

func TestEveryLinkAndTopicLeadsToItsHeading(t *testing.T) {
	bodies := map[string]string{}
	require.NoError(t, fs.WalkDir(docs.Pages, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		source, _ := docs.Pages.ReadFile(name)
		p, err := render(name, source)
		bodies[web.ManualURL("docs/"+name)] = string(p.Body)
		return err
	}))
	check := func(from, link string) {
		address, anchor, hasAnchor := strings.Cut(link, "#")
		body := bodies[cmp.Or(address, from)]
		assert.True(t, body != "" && (!hasAnchor || strings.Contains(body, ` id="`+anchor+`"`)), "%s links to %s", from, link)
	}
	for from, body := range bodies {
		assert.False(t, regexp.MustCompile(`<img|<script|<[^>]* style=`).MatchString(body), from)
		for _, m := range regexp.MustCompile(`<a href="([^":]*)"`).FindAllStringSubmatch(body, -1) {
			check(from, html.UnescapeString(m[1]))
		}
	}
	for name, topic := range topics {
		check(name, web.ManualURL(topic))
	}
	require.Contains(t, bodies[web.ManualURL("docs/README.md")], "contributing (in the source: CONTRIBUTING.md)")
}
