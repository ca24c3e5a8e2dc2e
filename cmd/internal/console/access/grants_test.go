package access

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/iamclient"
)

func TestTheConsoleRecognizesThePolicyOfTheCommand(t *testing.T) {
	require.Equal(t, grant{iamclient.OwnPassword, iamclient.OwnPasswordDocument}, ownPassword)
}
