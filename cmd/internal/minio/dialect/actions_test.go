package dialect

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/bucketsetting"
	"catena/s3api/route"
)

// MinIO has no names for some of these actions. A policy from mc must still be able to deny each.
func TestEveryActionOnASettingCanBeAllowedAndDenied(t *testing.T) {
	everything := rule("Allow", "s3:*", "b")
	allowed, err := Translate(documentOf(everything))
	require.NoError(t, err)
	for _, op := range route.Operations() {
		s, method := bucketsetting.Of(op)
		if s == nil {
			continue
		}
		action := s.Action(method)
		denied, err := Translate(documentOf(everything, rule("Deny", action, "b")))
		require.NoError(t, err, action)
		require.True(t, allows(t, allowed, action+" b"), action)
		require.False(t, allows(t, denied, action+" b"), action)
	}
}
