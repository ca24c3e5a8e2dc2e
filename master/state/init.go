package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"

	"catena/chain"
)

// Limits of Init. They keep an invalid command from exhausting the memory of every voter.
const (
	maxTablets    = 1 << 16
	maxDataChains = 1 << 16
	maxStores     = 1 << 14
)

// defaultFactor is the replication factor of a new cluster that has enough stores.
const defaultFactor = 3

func (st *State) init(c *Init) error {
	switch {
	case !st.Cluster.IsZero():
		return fmt.Errorf("cluster %s exists already", st.Cluster)
	case c.Cluster.IsZero():
		return errors.New("no cluster id")
	case len(c.Stores) == 0 && c.Feature < chain.FeatureNodes || len(c.Stores) > maxStores:
		return fmt.Errorf("%d stores", len(c.Stores))
	}
	if err := checkChainCounts(c.Tablets, c.DataChains); err != nil {
		return err
	}
	factor := cmp.Or(c.Factor, uint8(min(int(FactorFor(c.Code)), len(c.Stores))), FactorFor(c.Code))
	if factor > MaxFactor || int(factor) > len(c.Stores) && len(c.Stores) > 0 {
		return fmt.Errorf("factor %d with %d stores, want at most %d", factor, len(c.Stores), MaxFactor)
	}
	next := &State{Cluster: c.Cluster, Feature: c.Feature, Factor: factor, SSDs: c.SSDs, Ops: st.Ops}
	next.FactorGrows = c.Feature >= chain.FeatureRepair && c.Factor == 0 && factor < defaultFactor
	if c.Feature >= chain.FeatureDiskOrder {
		next.FirstFeature = c.Feature
	}
	for _, s := range c.Stores {
		if err := next.addStore(s, chain.StoreID{}); err != nil {
			return err
		}
	}
	next.Coding = chain.Coding{IsStandard: c.IsStandard, Wish: c.Wish}
	if !c.Code.IsZero() {
		if err := next.setCoding(&SetCoding{Code: c.Code, IsDefault: true}); err != nil {
			return err
		}
	}
	if len(c.Stores) > 0 {
		first := CreateChains{Tablets: c.Tablets, DataChains: c.DataChains}
		next.Chains, next.Tablets = first.place(next.Stores, next.FactorOf(chain.KindIndex), next.Factor)
	}
	if err := next.Check(); err != nil {
		return err
	}
	*st = *next
	return nil
}

func checkChainCounts(tablets, dataChains int) error {
	switch {
	case tablets < 1 || tablets > maxTablets:
		return fmt.Errorf("%d tablets", tablets)
	case dataChains < 1 || dataChains > maxDataChains:
		return fmt.Errorf("%d data chains", dataChains)
	}
	return nil
}

// place returns the chains of a new cluster: first those of the tablets, with the system tablet on chain 1,
// and then the data chains. It counts roles separately for each kind, so that the heads of both
// kinds are spread evenly.
func (c *CreateChains) place(stores []*Store, tabletFactor, factor uint8) (chains []*Chain, tablets []chain.Tablet) {
	id := chain.ChainID(1)
	l := newLoad(nil)
	for i := 0; i <= c.Tablets; i++ {
		chains = append(chains, newChain(id, chain.KindIndex, tabletFactor, l.place(stores, int(tabletFactor))))
		tablets = append(tablets, chain.Tablet{
			ID: chain.TabletID(i + 1), Chain: id, Generation: 1,
			Start: tabletStart(i, c.Tablets), End: tabletStart(i+1, c.Tablets),
		})
		id++
	}
	l.resetRoles()
	for range c.DataChains {
		chains = append(chains, newChain(id, chain.KindData, factor, l.place(stores, int(factor))))
		id++
	}
	return chains, tablets
}

// newChain returns a new chain. All its members are settled.
func newChain(id chain.ChainID, kind chain.Kind, factor uint8, members []chain.StoreID) *Chain {
	c := chain.Config{Chain: id, Kind: kind, Epoch: chain.Epoch{N: 1}, Factor: factor, MinAck: minAck(factor)}
	for _, s := range members {
		c.Serving = append(c.Serving, chain.ReplicaID{Store: s, Incarnation: 1})
	}
	d := c.Clone()
	c.Settled, c.Recoverable = d.Serving, append([]chain.ReplicaID(nil), d.Serving...)
	return &Chain{Config: c, Next: 2}
}

// minAck returns the number of members that a chain needs to commit.
func minAck(factor uint8) uint8 { return min(2, factor) }

// tabletStart returns the start key of tablet i in a new cluster with n tablets. Tablet 0 is the
// system tablet, which has only bucketID 0. The others share the remaining bucketIDs evenly. The
// result is nil for i = 0, and for i = n+1, which is the end of the last tablet.
func tabletStart(i, n int) []byte {
	if i == 0 || i == n+1 {
		return nil
	}
	b := make([]byte, 16)
	if i == 1 {
		b[15] = 1
		return b
	}
	// (i-1) * 2^64 / n, of the upper half of the bucketID.
	q, _ := bits.Div64(uint64(i-1), 0, uint64(n))
	binary.BigEndian.PutUint64(b, q)
	return b
}
