package torture

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/replicas"
)

// This file judges a status of a running cluster.

// truth is what the cluster was like while it computed a status.
type truth struct {
	replicas.Bounds
	// m is the newest map after the status.
	m *chain.Map
	// lost has the ids of the stores that were lost. If isLossRecent is set, the status may not know of that yet.
	lost         []string
	isLossRecent bool
}

// judge returns an error if the truth contradicts a status. lags reports whether the status has not noticed a recent loss.
func (t *truth) judge(st *admin.Status) (lags bool, err error) {
	lags = t.isLossRecent && slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return s.Serves() && slices.Contains(t.lost, s.ID) })
	isIntact := func(id string) bool { return lags || !slices.Contains(t.lost, id) }
	below := t.below(st.Uncounted)
	if lags {
		below.Least = replicas.Amount{} // nothing was missing before the loss
	}
	if len(t.lost) == 0 && st.ChunksBelow+int64(st.TabletsBelow) > 0 {
		err = fmt.Errorf("%w: it counts %d chunks and %d tablets below the factor, but no store was lost", errStatus, st.ChunksBelow, st.TabletsBelow)
	}
	return lags, errors.Join(err, checkBelow(st, below), t.checkStores(st), checkStatus(st, t.m, isIntact))
}

// below returns the range for the counts of a status. It does not name its uncounted chains, so they may be the largest.
func (t *truth) below(uncounted int) (sum replicas.Range) {
	var chunks, bytes []int64
	for _, r := range t.Uncopied {
		chunks, bytes = append(chunks, r.Least.Chunks), append(bytes, r.Least.Bytes)
		sum.Most.Chunks, sum.Most.Bytes = sum.Most.Chunks+r.Most.Chunks, sum.Most.Bytes+r.Most.Bytes
	}
	slices.Sort(chunks)
	slices.Sort(bytes)
	for i := range len(chunks) - uncounted {
		sum.Least.Chunks, sum.Least.Bytes = sum.Least.Chunks+chunks[i], sum.Least.Bytes+bytes[i]
	}
	return sum
}

func checkBelow(st *admin.Status, r replicas.Range) error {
	if st.ChunksBelow < r.Least.Chunks || st.ChunksBelow > r.Most.Chunks || st.BytesBelow < r.Least.Bytes || st.BytesBelow > r.Most.Bytes {
		return fmt.Errorf("%w: it counts %d chunks with %d bytes below the factor, and %d uncounted chains; the stores allow %+v",
			errStatus, st.ChunksBelow, st.BytesBelow, st.Uncounted, r)
	}
	return nil
}

// maxClonesInFlight is how many chunks a store may count before its index has them. It counts a clone from the start of the write,
// and each user copies at most one chunk at a time.
const maxClonesInFlight = userCount

// checkStores checks the number of chunks of each intact store for which the status has one.
func (t *truth) checkStores(st *admin.Status) error {
	for _, s := range st.Stores {
		if s.Space == nil || slices.Contains(t.lost, s.ID) {
			continue
		}
		id, err := chain.ParseID128(s.ID)
		if err != nil {
			return err
		}
		if n, r := int64(s.Space.Chunks), t.Stores[id]; n < r.Least.Chunks || n > r.Most.Chunks+maxClonesInFlight {
			return fmt.Errorf("%w: it counts %d chunks on store %s, which had %d to %d", errStatus, n, s.ID, r.Least.Chunks, r.Most.Chunks)
		}
	}
	return nil
}

// isUnsure reports whether a status admits that it lacks a leader, a chain's count, or that of a working store.
func isUnsure(st *admin.Status) bool {
	return st.Leader == "" || st.Uncounted > 0 || slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return s.Serves() && s.Space == nil })
}
