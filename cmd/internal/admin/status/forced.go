package status

import (
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// RevocationWarning applies whenever the system tablet loses writes.
const RevocationWarning = "keys and rights that were revoked recently may work again: check users, keys and policies, including those of buckets"

func forcedFor(f state.Forced, losses chain.Losses) adminapi.Forced {
	loss := losses.Of(f.Chain)
	return adminapi.Forced{
		Chain: f.Chain, Epoch: f.Epoch, Replica: adminapi.Replica(f.Replica), Reason: f.Reason,
		GivenUp: f.GivenUp, Kept: f.GivenUp && loss != nil && !loss.Released,
	}
}

func hasHold(losses chain.Losses) bool {
	return slices.ContainsFunc(losses, func(l chain.Loss) bool { return l.IsHold() && !l.Released })
}

// hasUnreleasedLoss reports whether chains were given up since the last `catena lost release`.
func hasUnreleasedLoss(forced []adminapi.Forced) bool {
	return slices.ContainsFunc(forced, func(f adminapi.Forced) bool { return f.Kept })
}

// printForced prints what was given up, and the forced starts. Unless all is set, consecutive starts from the same store share a line.
func printForced(b *strings.Builder, forced []adminapi.Forced, all bool) {
	if givenUp := filter(forced, func(f adminapi.Forced) bool { return f.GivenUp }); len(givenUp) > 0 {
		fmt.Fprintf(b, "lost: %s given up, and `catena lost` lists the objects; the last: %s\n",
			phrase.CountText(int64(len(givenUp)), "chain or coding group was", "chains or coding groups were"), givenUp[len(givenUp)-1].Reason)
	}
	forced = slices.DeleteFunc(slices.Clone(forced), func(f adminapi.Forced) bool { return f.GivenUp })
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
