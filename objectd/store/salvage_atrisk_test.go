package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeysAtRiskAreListedBeforeASalvage(t *testing.T) {
	report, err := Rebuild(testConfig(storeWithGaps(t)), false)
	require.ErrorIs(t, err, ErrNeedsSalvage)
	require.Contains(t, report.AtRisk, `row "late"`)
}
