package operate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

func describeLost(lost *adminapi.Lost) string {
	if len(lost.Chains)+len(lost.GivenUp) == 0 {
		return "no chain is lost\n"
	}
	givenUp := slices.DeleteFunc(slices.Clone(lost.GivenUp), adminapi.LostChain.IsHold)
	return describeHolds(lost.GivenUp) + DescribeChains("given up", givenUp, lost.KnowsBuckets) + DescribeChains("lost", lost.Chains, lost.KnowsBuckets)
}

// describeHolds returns a line for each restore after which the stores have kept data.
func describeHolds(givenUp []adminapi.LostChain) (text string) {
	for _, c := range givenUp {
		switch {
		case !c.IsHold():
		case c.Released:
			text += "released: what the stores kept after a restore of the masters\n"
		case len(c.Stores) == 0:
			text += "kept: " + c.Effect + "\n"
		default:
			text += "kept: " + c.Effect + "; the replicas are on the stores " + listStores([]adminapi.LostChain{c}) + "\n"
		}
	}
	return text
}

// listStores returns the short ids of the stores of some chains.
func listStores(chains []adminapi.LostChain) string {
	var stores []string
	for _, c := range chains {
		for _, s := range c.Stores {
			stores = append(stores, fmt.Sprintf("%.8s", s))
		}
	}
	slices.Sort(stores)
	return strings.Join(slices.Compact(stores), ", ")
}

// DescribeChains returns a paragraph for each kind of chain, and a line with their stores.
func DescribeChains(state string, chains []adminapi.LostChain, knowsBuckets bool) string {
	if len(chains) == 0 {
		return ""
	}
	var b strings.Builder
	var effects []string
	byEffect := map[string][]adminapi.LostChain{}
	for _, c := range chains {
		if byEffect[c.Effect] == nil {
			effects = append(effects, c.Effect)
		}
		byEffect[c.Effect] = append(byEffect[c.Effect], c)
	}
	for _, effect := range effects {
		describeKind(&b, state, byEffect[effect], knowsBuckets)
	}
	fmt.Fprintf(&b, "their replicas may be on the stores %s", listStores(chains))
	if at := chains[len(chains)-1].Accepted; !at.IsZero() {
		fmt.Fprintf(&b, "; the last was given up at %s", at.Format(time.RFC3339))
	}
	return b.String() + "\n"
}

// describeKind describes chains with the same effect.
func describeKind(b *strings.Builder, state string, chains []adminapi.LostChain, knowsBuckets bool) {
	first := chains[0]
	noun := map[string]string{chain.KindIndex.String(): "tablet", chain.KindData.String(): "data chain", chain.KindCoded.String(): "coding group"}[first.Kind]
	what := phrase.CountOf(len(chains), noun)
	if first.System {
		what = "the system tablet"
	}
	var ids []string
	var ranges []adminapi.LostRange
	for _, c := range chains {
		ids, ranges = append(ids, fmt.Sprint(c.Chain)), append(ranges, c.Ranges...)
	}
	fmt.Fprintf(b, "%s: %s (chain %s): %s\n", state, what, strings.Join(ids, ", "), first.Effect)
	for _, r := range ranges {
		fmt.Fprintf(b, "  bucket %s: %s\n", r.Bucket, describeRange(r))
	}
	switch {
	case first.System || first.Kind != chain.KindIndex.String():
	case !knowsBuckets:
		b.WriteString("  the names of its buckets cannot be read now. If the system tablet is lost too, so are the buckets that had no other tablet\n")
	case len(ranges) == 0:
		b.WriteString("  no bucket that still exists had keys there\n")
	}
}

func describeRange(r adminapi.LostRange) string {
	switch {
	case r.From == "" && r.To == "":
		return "all keys"
	case r.To == "":
		return fmt.Sprintf("the keys from %q on", r.From)
	case r.From == "":
		return fmt.Sprintf("the keys before %q", r.To)
	}
	return fmt.Sprintf("the keys from %q up to, but without, %q", r.From, r.To)
}

func describeLostObject(o *adminapi.LostObject) string {
	line := fmt.Sprintf("  bucket %s: %q", o.Bucket, o.Key)
	if o.Version != "null" {
		line += ", version " + o.Version
	}
	if !o.IsLatest {
		line += " (not the latest)"
	}
	if o.LacksKey {
		line += ": its named key is lost"
	}
	return line + "\n"
}

// lostAdvice returns the next step.
func lostAdvice(lost *adminapi.Lost) string {
	switch {
	case hasDownChains(lost):
		return "Bring back the absent disks if you can: nothing is lost then. If they are lost for good, go on without them:\n" +
			"  catena recover\n"
	case isKept(lost) && !slices.ContainsFunc(lost.GivenUp, mayHaveLostNames):
		return "`catena status` reports the loss until you release it. Do that once all objects are back, or you no longer hope for the disks:\n" +
			"  catena lost release --i-accept-data-loss\n"
	case isKept(lost):
		return "If a lost disk is found, `catena export --given-up` can still read the objects of lost tablets, together with the other directories. Once you no longer hope for that:\n" +
			"  catena lost release --i-accept-data-loss\n"
	}
	return ""
}

// mayHaveLostNames reports whether objects may have lost their rows with a chain, so that only an export can find them.
func mayHaveLostNames(c adminapi.LostChain) bool {
	return c.IsHold() || c.Kind == chain.KindIndex.String()
}
