package policy

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestConditions(t *testing.T) {
	for _, c := range []struct {
		operator, value string
		yes, no         string // requests separated by spaces, values by commas; "-" is an absent key
	}{
		{"StringEquals", `["a*","b"]`, "a* b c,b", "ab B -"},
		{"StringNotEquals", `["a","b"]`, "c -", "a b c,b"},
		{"StringEqualsIgnoreCase", `"Äk"`, "äK ä\u212a", "ak ä äkk -"},
		{"StringLikeIfExists", `"a?"`, "ab aä -", "a abc"},
		{"ForAllValues:StringEquals", `["a","b"]`, "a a,b -", "a,c a,"},
		{"ForAnyValue:StringNotEquals", `["a","b"]`, "a,c", "a,b -"},
		{"NumericEquals", `10`, "10 10.0 +010", "1 1e1 x -"},
		{"NumericNotEquals", `10`, "1 x -", "10"},
		{"DateEquals", `1704067200`, "2024 2024-01 2024-01-01 2024-01-01T01:00+01:00", "2024-01-01T00:00:00.1Z x"},
		{"DateLessThan", `"2024-01-01T00:00:00Z"`, "1704067199", "1704067200 -"},
		{"Bool", `false`, "false FALSE", "true x -"},
		{"Null", `false`, "a", "-"},
		{"BinaryEquals", `"YQ=="`, "YQ==", "Yg== a"},
		{"IpAddress", `["10.0.0.9/8","fe80::1"]`, "10.1.1.1 ::ffff:10.1.1.1 fe80::1%eth0", "11.0.0.0 10.0.0.0/8 x -"},
		{"ArnEquals", `"arn:aws:s3:*:*:mine/*"`, "arn:aws:s3:::mine/a:b", "arn:aws:s3:::other/x:mine/a mine/a"},
		{"ArnLike", `"arn:aws:s3:::*.txt"`, "arn:aws:s3:::b/a:b.txt", "arn:aws:s3:::b/a"},
		{"StringLike", `"${*}${?}${$}{a}"`, "*?${a}", "ab${a}"},
		{"StringLike", `"${x:Wild}/*"`, "*?/a", "ab/a"},
		{"StringLike", `"${x:absent, '*}'}${x:wild,'b'}"`, "*}*?", "a}*? *}b"},
		{"StringLike", `["${x:absent}*","${x:many}"]`, "", "a ${x:absent}"},
	} {
		set := Set{Identity: identityPolicies(t, allow("*", "*").when(fmt.Sprintf(`%q:{"x:k":%s}`, c.operator, c.value)))}
		for want, requests := range map[Effect]string{Allow: c.yes, ImplicitDeny: c.no} {
			for values := range strings.FieldsSeq(requests) {
				r := request(alice, "GetObject", "data/a", "x:wild=*?", "x:many=a", "x:many=b")
				if values != "-" {
					r.Context.(Keys)["x:k"] = strings.Split(values, ",")
				}
				assert.Equal(t, want, Evaluate(r, &set).Effect, "%s %s with %s", c.operator, c.value, values)
			}
		}
	}
}

func TestVariablesAreTextInTheLegacyVersion(t *testing.T) {
	for _, version := range []string{``, `"Version":"2008-10-17",`} {
		p, err := Parse(fmt.Sprintf(`{%s"Statement":{%s}}`, version, allow("*", "data/${x:k}")), IdentityPolicy)
		require.NoError(t, err)
		set := Set{Identity: []Named{{Policy: p}}}
		assert.Equal(t, ImplicitDeny, Evaluate(request(alice, "GetObject", "data/a", "x:k=a"), &set).Effect)
		assert.Equal(t, Allow, Evaluate(request(alice, "GetObject", "data/${x:k}", "x:k=a"), &set).Effect)
	}
}

func TestWildcardsAgreeWithRegexp(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	random := func(alphabet ...string) (s string) {
		for range rng.IntN(8) {
			s += alphabet[rng.IntN(len(alphabet))]
		}
		return s
	}
	toRegexp := strings.NewReplacer("*", ".*", "?", ".")
	for range 2000 {
		text, fold, flags := random("a", "A", "ä", "*", "*", "?"), rng.IntN(2) == 0, ""
		if fold {
			flags = "(?i)"
		}
		re := regexp.MustCompile(flags + "^" + toRegexp.Replace(text) + "$")
		var p pattern
		p.appendText(text, true)
		for range 30 {
			s := subject{text: random("a", "A", "ä", "Ä"), fold: fold}
			require.Equal(t, re.MatchString(s.text), new(matcher).match(&p, s), "%s on %+v", text, s)
		}
	}
}

func TestDatesAgreeWithPackageTime(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		want := time.Unix(rng.Int64N(3e10)-1e10, 0).In(time.FixedZone("", 900*(rng.IntN(96)-48)))
		got, ok := parseDate(want.Format(time.RFC3339))
		require.True(t, ok, want)
		require.Equal(t, want.Unix(), int64(got), want)
	}
}

// hostileRules would each allow hostileRequest if running out of steps counted as a mismatch.
var hostileRules = map[string]rule{
	"backtracking": allow("*", strings.Repeat("*"+strings.Repeat("a?", 250)+"b ", 30)).not("Resource"),
	"search":       allow("*", "*").when(`"StringNotLike":{"x:long":` + jsonList("", strings.Repeat("*aab* ", 2000)) + `}`),
	"variables":    allow("*", "*").when(`"StringNotLike":{"x:many":"` + strings.Repeat("${x:long}", 2000) + `"}`),
	"values":       allow("*", "*").when(`"NumericNotEquals":{"x:many":` + jsonList("", strings.Repeat("2 ", 4000)) + `}`),
}

func hostileRequest() *Request {
	r := request(alice, "GetObject", "data/"+strings.Repeat("a", 1024))
	r.Context = Keys{"x:long": {strings.Repeat("a", 8192)}, "x:many": strings.Fields(strings.Repeat("1 ", 1000))}
	return r
}

func TestCostlyEvaluationIsDenied(t *testing.T) {
	for name, r := range hostileRules {
		got := Evaluate(hostileRequest(), &Set{Identity: identityPolicies(t, r)})
		assert.Equal(t, Decision{Effect: ExplicitDeny, Policy: "identity", Statement: 1, Reason: reasonTooCostly}, got, name)
	}
}

func TestLargePoliciesStayWithinTheLimit(t *testing.T) {
	rules := []rule{deny("*", strings.Repeat("data/*.exe data/*/secret/* ", 400)), allow("*", "*")}
	assert.Equal(t, Allow, Evaluate(hostileRequest(), &Set{Identity: identityPolicies(t, rules...)}).Effect)
}

func BenchmarkHostile(b *testing.B) {
	for name, rule := range hostileRules {
		b.Run(name, func(b *testing.B) {
			r, set := hostileRequest(), Set{Identity: identityPolicies(b, rule)}
			for b.Loop() {
				Evaluate(r, &set)
			}
		})
	}
}
