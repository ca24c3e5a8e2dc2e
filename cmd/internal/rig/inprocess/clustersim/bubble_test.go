package clustersim

import (
	"testing"

	"catena/objectd/bubbletest"
)

// bubble runs f in a synctest bubble in which stores may fail.
func bubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	bubbletest.Run(t, f)
}
