package policy_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"catena/chain/longtest"
	"catena/s3api/policy"

	"github.com/stretchr/testify/require"
)

// TestAgainstOracle compares Evaluate with the oracle on a million generated pairs of policy set and request.
func TestAgainstOracle(t *testing.T) {
	const pairsPerPool = 10_000
	pairs := 1_000_000
	if longtest.Short() {
		pairs /= 20
	}
	effects, outcomes := map[policy.Effect]int{}, map[oracleOutcome]int{}
	for seed := range pairs / pairsPerPool {
		g := oracleGenerator{rand.New(rand.NewPCG(uint64(seed), 0))}
		pool := newOraclePool(t, g)
		for range pairsPerPool {
			c := g.pair(pool)
			c.outcomes = outcomes
			if source := c.request.Context.Values("aws:sourceip"); len(source) == 1 && seed%2 == 0 {
				c.request.SourceIP, _ = netip.ParseAddr(source[0])
			}
			want, got := c.decide(), policy.Evaluate(&c.request, c.set())
			if got.Effect != want || !c.explainedBy(got) {
				t.Fatalf("seed %d: the oracle decides %v, Evaluate %+v\n%v", seed, want, got, c)
			}
			effects[want]++
		}
	}
	if !longtest.Short() {
		requireOracleCoverage(t, effects, outcomes)
	}
}

// TestInexactIntegerIsRefused covers a difference that the oracle found: 2^53 and 2^53+1 compared as equal.
func TestInexactIntegerIsRefused(t *testing.T) {
	const format = `{"Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"NumericEquals":{"id.example.com:sub":%s}}}}`
	for _, number := range []string{"9007199254740992", "-9007199254740993"} {
		_, err := policy.Parse(fmt.Sprintf(format, number), policy.IdentityPolicy)
		require.ErrorContains(t, err, "too large")
	}
}

func requireOracleCoverage(t *testing.T, effects map[policy.Effect]int, outcomes map[oracleOutcome]int) {
	var counts []int
	for _, operator := range oracleOperators {
		met, unmet := outcomes[oracleOutcome{operator.name, true}], outcomes[oracleOutcome{operator.name, false}]
		require.GreaterOrEqual(t, met+unmet, 1000, operator.name)
		require.GreaterOrEqual(t, min(met, unmet), 100, "%s nearly always has the same result", operator.name)
		counts = append(counts, met+unmet)
	}
	t.Logf("%v; each of %d operator forms evaluated at least %d times", effects, len(counts), slices.Min(counts))
	for _, effect := range []policy.Effect{policy.Allow, policy.ExplicitDeny, policy.ImplicitDeny} {
		require.GreaterOrEqual(t, effects[effect], 200_000, effect)
	}
}

func newOraclePool(t *testing.T, g oracleGenerator) *oraclePool {
	pool := &oraclePool{documents: map[policy.Kind][]*oracleDocument{}}
	for i := range 200 {
		kind := drawOne(g, policy.IdentityPolicy, policy.IdentityPolicy, policy.BucketPolicy, policy.BucketPolicy, policy.TrustPolicy)
		text, err := json.Marshal(g.document(kind))
		require.NoError(t, err)
		d := &oracleDocument{text: string(text), named: policy.Named{Name: strconv.Itoa(i)}}
		d.json, err = decodeJSON(d.text)
		require.NoError(t, err)
		d.named.Policy, err = policy.Parse(d.text, kind)
		require.NoError(t, err, d.text)
		pool.documents[kind] = append(pool.documents[kind], d)
		pool.keys = append(pool.keys, g.keys())
	}
	return pool
}

func (c *oracleCase) set() *policy.Set {
	s := &policy.Set{ACL: c.acl, ResourceOnlyDenies: c.resourceOnlyDenies}
	for _, d := range c.identity {
		s.Identity = append(s.Identity, d.named)
	}
	for _, d := range c.session {
		s.Session = append(s.Session, d.named)
	}
	for _, d := range c.resource {
		s.Resource = d.named
	}
	return s
}

// explainedBy reports whether the decision names a statement that applies and has its effect, or needs none.
func (c *oracleCase) explainedBy(got policy.Decision) bool {
	if got.Statement == 0 {
		return got.Effect == policy.ImplicitDeny || got.Effect == policy.Allow && (c.request.Principal.Root || c.acl != policy.NoGrant)
	}
	return slices.Contains(c.applied, oracleStatement{got.Policy, got.Statement, got.Sid, got.Effect == policy.Allow})
}

func (c *oracleCase) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%+v %s %q\n%q\n", c.request.Principal, c.request.Action, c.request.Resource, c.keys)
	fmt.Fprintf(&b, "ACL %d, resource only denies: %t, applicable: %v\n", c.acl, c.resourceOnlyDenies, c.applied)
	for use, documents := range map[string][]*oracleDocument{"identity": c.identity, "session": c.session, "resource": c.resource} {
		for _, d := range documents {
			fmt.Fprintf(&b, "%s policy %s: %s\n", use, d.named.Name, d.text)
		}
	}
	return b.String()
}
