package access

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Regression: a policy of 20 KiB was stored as 120 KiB, so a full store refused to block public access to its bucket.
func TestAPolicyIsStoredWithoutHTMLEscapes(t *testing.T) {
	const size = 20 << 10
	value, err := encodeSettings(Settings{Policy: strings.Repeat("<", size)})
	require.NoError(t, err)
	require.Less(t, len(value), size+1<<10)
}
