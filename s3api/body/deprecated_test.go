package body

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeprecatedReadAllIsBoundedAndVerified(t *testing.T) {
	b, err := Bytes([]byte("four")).ReadAll(4)
	require.NoError(t, err)
	require.Equal(t, "four", string(b))
	for _, length := range []int64{4, UnknownLength} {
		_, err = New(strings.NewReader("four"), Spec{Length: length, MaxLength: 9}).ReadAll(3)
		require.Equal(t, "MaxMessageLengthExceeded", code(err), length)
	}
	_, err = New(strings.NewReader("four"), Spec{Length: 5, MaxLength: 9}).ReadAll(9)
	require.Equal(t, "IncompleteBody", code(err))
}
