package status

import (
	"fmt"
	"strings"

	"catena/cmd/internal/manage/adminapi"
)

// RevocationWarning applies whenever the system tablet loses writes.
const RevocationWarning = "keys and rights that were revoked recently may work again: check users, keys and policies, including those of buckets"

// printForced prints the forced starts in `catena status`. Unless all is set, consecutive ones from the same store share a line.
func printForced(b *strings.Builder, forced []adminapi.Forced, all bool) {
	for len(forced) > 0 {
		f, n := forced[0], 1
		for !all && n < len(forced) && forced[n].Replica.Store == f.Replica.Store {
			n++
		}
		if n == 1 {
			fmt.Fprintf(b, "forced: chain %d was restarted from %s in epoch %s: %s\n", f.Chain, f.Replica, f.Epoch, f.Reason)
		} else {
			fmt.Fprintf(b, "forced: %d restarts of chains from store %.8s (--chains lists them); the last: %s\n", n, f.Replica.Store, forced[n-1].Reason)
		}
		forced = forced[n:]
	}
}
