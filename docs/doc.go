// Package docs embeds the manual, so that the console shows the one of its own release.
package docs

import "embed"

// Pages has the manual and the reference, without the pages for developers.
//
//go:embed *.md reference/*.md
var Pages embed.FS
