package minioenv

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func FuzzAStorageClassGivesAParityOrAnError(f *testing.F) {
	for _, value := range []string{"EC:2", "EC:0", " EC:255", "EC:256", "EC:", "2"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if strings.TrimSpace(value) == "" {
			t.Skip("the variable is not set")
		}
		l := mustLoad(t, "/d", standardClass+"="+value)
		require.NotEqual(t, l.FoundingError != nil, l.Parity > 0)
		require.LessOrEqual(t, int(l.Parity), int(chain.MaxParityShards))
		if len(l.Warnings) == 0 {
			require.Regexp(t, fmt.Sprintf(`^EC:0*%d$`, l.Parity), strings.TrimSpace(value))
		}
	})
}
