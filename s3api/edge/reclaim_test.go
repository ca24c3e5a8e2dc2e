package edge

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Regression: many addresses each left one short listing unread. None held as much as a longer listing needed, so none
// was ended for it.
func TestManySmallHoldersAreEndedForALargerClaim(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		for i := range testMemory / (70 << 10) {
			ask(t, p, fmt.Sprint("192.0.2.", i), "70")
		}
		synctest.Wait()
		began := time.Now()
		requireListing(t, ask(t, p, "198.51.100.1", "300"), 300)
		require.Less(t, time.Since(began), time.Second)
	})
}

// Regression: large claims of other addresses had the first turns, and a small one waited for all of them.
func TestASmallClaimPassesManyLargeOnes(t *testing.T) {
	cfg := Config{Handler: listings, DocumentMemory: testMemory}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		for i := range 60 {
			ask(t, p, fmt.Sprint("192.0.2.", i), "500")
		}
		synctest.Wait()
		began := time.Now()
		requireListing(t, ask(t, p, "198.51.100.1", "100"), 100)
		require.Less(t, time.Since(began), time.Second)
	})
}
