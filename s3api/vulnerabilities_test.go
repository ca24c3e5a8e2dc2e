package s3api

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// sourceOf returns the concatenated files that match a pattern.
func sourceOf(t *testing.T, pattern string) string {
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	var all strings.Builder
	for _, file := range files {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		all.Write(b)
	}
	return all.String()
}

func TestVulnerabilitiesNameExistingTests(t *testing.T) {
	named := regexp.MustCompile("`([\\w/]+)\\.((?:Test|Fuzz)\\w+)`").FindAllStringSubmatch(sourceOf(t, "VULNERABILITIES.md"), -1)
	require.NotEmpty(t, named)
	for _, m := range named {
		tests := sourceOf(t, m[1]+"/*_test.go") + sourceOf(t, "../"+m[1]+"/*_test.go")
		assert.True(t, strings.Contains(tests, "\nfunc "+m[2]+"("), "%s does not exist", m[0])
	}
}

// Garage 6d33e721. The test reads the source, because a measurement would be unreliable.
func TestSignaturesAreComparedInConstantTime(t *testing.T) {
	for name, file := range map[string]string{
		"matches": "sigv4/verify.go", "next": "sigv4/chunks.go", "verifyFormV4": "sigv4/form.go", "matchV2": "sigv4/presignedv2.go",
		"read": "token.go", "authenticate": "../cmd/internal/secrets/pki/admit.go",
	} {
		function := regexp.MustCompile(`(?ms)^func (\([^)]*\) )?` + name + `\(.*?^}`).FindString(sourceOf(t, file))
		assert.Contains(t, function, "hmac.Equal(", "%s in %s", name, file)
	}
}
