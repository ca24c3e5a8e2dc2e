package policy_test

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/s3api/policy"
)

const (
	oracleAccount  = "111122223333"
	oracleStranger = "444455556666"
	oracleProvider = "arn:aws:iam::" + oracleAccount + ":oidc-provider/id.example.com"
)

var (
	oracleCallers      = slices.Concat(callersOfAccount(oracleAccount), callersOfAccount(oracleStranger))
	oracleActions      = []string{"s3:GetObject", "s3:GetObjectAcl", "s3:PutObject", "s3:ListBucket"}
	oracleTrustActions = []string{"sts:AssumeRole", "sts:AssumeRoleWithWebIdentity"}
	oracleWords        = []string{"ann", "Ann", "annann", "bob", "é世", "É世", "a*", "a?n", "*", "$", "a:b/c", "", "${aws:username}"}
	oracleVariables    = []string{
		"${aws:username}", "${AWS:UserName}", "${s3:prefix}", "${aws:PrincipalTag/Team}", "${aws:username, 'ann'}", "${s3:prefix, 'bob'}",
		"${*}", "a${*}", "a${?}n", "${$}", "${$}{aws:username}", "${aws:username}${s3:prefix}", "${s3:prefix}*", "*${aws:username}",
	}
)

func callersOfAccount(id string) []policy.Principal {
	iam, sts := "arn:aws:iam::"+id+":", "arn:aws:sts::"+id+":assumed-role/"
	callers := []policy.Principal{
		{ARN: iam + "root", Root: true},
		{ARN: iam + "user/ann"},
		{ARN: iam + "user/ann/bob"},
		{ARN: sts + "reader/one", RoleARN: iam + "role/reader"},
		{ARN: sts + "reader/two", RoleARN: iam + "role/reader"},
		{ARN: sts + "writer/one", RoleARN: iam + "role/team/writer"},
	}
	for i := range callers {
		callers[i].Account, callers[i].Canonical = id, strings.Repeat(id+"abcd", 4)
	}
	return callers
}

// oracleGenerator draws policies and requests from a small vocabulary, so that matches and near misses are frequent.
type oracleGenerator struct{ *rand.Rand }

func drawOne[T any](g oracleGenerator, from ...T) T { return from[g.IntN(len(from))] }

func (g oracleGenerator) percent(n int) bool { return g.IntN(100) < n }

// drawElement returns a single value or an array.
func drawElement[T any](g oracleGenerator, draw func() T) any {
	if g.percent(30) {
		return draw()
	}
	list := make([]T, 1+g.IntN(4))
	for i := range list {
		list[i] = draw()
	}
	return list
}

// blur replaces parts of a text with wildcards that match them.
func (g oracleGenerator) blur(text string) string {
	runes := []rune(text)
	for !strings.Contains(text, "${") && g.percent(45) {
		from := g.IntN(len(runes) + 1)
		if from < len(runes) && runes[from] != '*' && g.percent(50) {
			runes[from] = '?'
		} else {
			runes = slices.Replace(runes, from, from+g.IntN(len(runes)-from+1), '*')
		}
	}
	return string(runes)
}

func (g oracleGenerator) anyCase(s string) string {
	return drawOne(g, s, s, strings.ToLower(s), strings.ToUpper(s))
}

func (g oracleGenerator) word() string {
	return drawOne(g, oracleWords[:1+g.IntN(len(oracleWords))]...)
}

func (g oracleGenerator) wordPattern() string {
	if g.percent(35) {
		return drawOne(g, oracleVariables...)
	}
	return g.blur(g.word()) + drawOne(g, "", "", "", "", "?")
}

func (g oracleGenerator) document(kind policy.Kind) jsonObject {
	count := 0
	d := jsonObject{"Statement": drawElement(g, func() jsonObject {
		s := g.statement(kind)
		count++
		s["Sid"] = "S" + strconv.Itoa(count)
		return s
	})}
	if g.percent(85) {
		d["Version"] = "2012-10-17"
	} else if g.percent(50) {
		d["Version"] = "2008-10-17"
	}
	return d
}

func (g oracleGenerator) statement(kind policy.Kind) jsonObject {
	s := jsonObject{"Effect": drawOne(g, "Allow", "Allow", "Allow", "Deny")}
	s[drawOne(g, "Action", "Action", "Action", "Action", "NotAction")] = drawElement(g, func() string { return g.action(kind) })
	if kind != policy.TrustPolicy {
		s[drawOne(g, "Resource", "Resource", "NotResource")] = drawElement(g, func() string { return g.resource(kind) })
	}
	if kind == policy.BucketPolicy && s["Effect"] == "Deny" && g.percent(40) {
		s["NotPrincipal"] = g.principal(kind)
	} else if kind != policy.IdentityPolicy {
		s["Principal"] = g.principal(kind)
	}
	if g.percent(70) {
		s["Condition"] = g.conditions()
	}
	return s
}

func (g oracleGenerator) action(kind policy.Kind) string {
	actions := oracleActions
	if kind == policy.TrustPolicy || kind == policy.IdentityPolicy && g.percent(20) {
		actions = oracleTrustActions
	}
	service, name, _ := strings.Cut(g.anyCase(drawOne(g, actions...)), ":")
	return drawOne(g, "*", service+":*", service+":"+name, service+":"+g.blur(name))
}

func (g oracleGenerator) resource(kind policy.Kind) string {
	switch {
	case kind == policy.IdentityPolicy && g.percent(40):
		return drawOne(g, "*", "*", "arn:aws:s3:::*", "arn:aws:iam::"+drawOne(g, "*", oracleAccount)+":role/"+g.blur("reader"))
	case g.percent(40):
		return "arn:aws:s3:::" + g.blur("data") + drawOne(g, "", "*", "/*")
	}
	return "arn:aws:s3:::data/" + g.wordPattern() + drawOne(g, "", "*", "/*", "/"+g.wordPattern())
}

func (g oracleGenerator) principal(kind policy.Kind) any {
	if kind == policy.BucketPolicy && g.percent(15) {
		return "*"
	}
	if g.percent(15) {
		return jsonObject{"AWS": drawOne[any](g, "*", []string{oracleStranger, "*"})}
	}
	var names []string
	for len(names) == 0 || g.percent(60) {
		p := drawOne(g, oracleCallers...)
		for _, name := range []string{p.Account, p.RoleARN, p.ARN} {
			if name != "" && g.percent(50) {
				names = append(names, name)
			}
		}
	}
	element := jsonObject{"AWS": names}
	if kind == policy.BucketPolicy && g.percent(20) {
		element["CanonicalUser"] = drawOne(g, oracleCallers...).Canonical
	}
	if kind == policy.TrustPolicy && g.percent(50) {
		element["Federated"] = oracleProvider + drawOne(g, "", "/realm")
	}
	return element
}

// oracleFamily is a type of condition, with functions that draw values for requests and for policies.
type oracleFamily struct {
	operators, keys []string
	listKey         string // has any number of values, whatever Amazon sends under this name
	value, want     func(oracleGenerator) string
}

var oracleFamilies = []oracleFamily{
	{
		strings.Fields("StringEquals StringNotEquals StringEqualsIgnoreCase StringNotEqualsIgnoreCase StringLike StringNotLike"),
		[]string{"aws:username", "s3:prefix", "aws:PrincipalTag/Team"}, "aws:TagKeys", oracleGenerator.word, oracleGenerator.wordPattern,
	},
	{
		strings.Fields("NumericEquals NumericNotEquals NumericLessThan NumericLessThanEquals NumericGreaterThan NumericGreaterThanEquals"),
		[]string{"s3:max-keys", "s3:TlsVersion"}, "s3:signatureAge", oracleGenerator.requestNumber, oracleGenerator.number,
	},
	{
		strings.Fields("DateEquals DateNotEquals DateLessThan DateLessThanEquals DateGreaterThan DateGreaterThanEquals"),
		[]string{"aws:CurrentTime", "aws:EpochTime"}, "aws:TokenIssueTime", oracleGenerator.date, oracleGenerator.date,
	},
	{
		strings.Fields("ArnEquals ArnNotEquals ArnLike ArnNotLike"),
		[]string{"aws:PrincipalArn"}, "aws:SourceArn", oracleGenerator.arn, oracleGenerator.arnPattern,
	},
	{
		[]string{"IpAddress", "NotIpAddress"}, []string{"aws:SourceIp"}, "aws:VpcSourceIp",
		drawField("192.0.2.0 192.0.2.127 192.0.2.128 192.0.3.0 2001:db8::1 2001:db8:0:1::1"),
		drawField("192.0.2.0 192.0.2.0/25 192.0.2.9/24 192.0.2.128/32 0.0.0.0/0 2001:DB8::/64 2001:db8::1 ::/0"),
	},
	{[]string{"Bool", "Null"}, []string{"aws:SecureTransport"}, "aws:ViaAWSService", drawField("true false"), drawField("true false")},
	{[]string{"BinaryEquals"}, []string{"aws:UserAgent"}, "aws:Referer", drawField("ann YW5u yW5u QW5u YW4="), drawField("YW5u QW5u YW4=")},
}

func drawField(text string) func(oracleGenerator) string {
	return func(g oracleGenerator) string { return drawOne(g, strings.Fields(text)...) }
}

func (g oracleGenerator) number() string {
	return drawOne(g, "-10", "-2", "0", "1.2", "1.20", "1.15", "9", "10", "10.0", "9007199254740990", "9007199254740991")
}

// requestNumber also returns integers that are too large for a policy.
func (g oracleGenerator) requestNumber() string {
	if g.percent(10) {
		return drawOne(g, "9007199254740992", "9007199254740993", "-100000000000000000001")
	}
	return g.number()
}

// date returns a time near a boundary of the calendar.
func (g oracleGenerator) date() string {
	t := time.Date(drawOne(g, 2024, 2024, 2100), drawOne(g, time.January, time.March), 1, 0, 0, 0, 0, time.UTC)
	t = t.Add(drawOne(g, 0, 0, 0, time.Second, -time.Second, time.Second/2))
	local := t.In(time.FixedZone("", drawOne(g, 0, 19800, -28800)))
	return drawOne(g, strconv.FormatInt(t.Unix(), 10), t.Format(time.RFC3339), local.Format(time.RFC3339Nano),
		local.Format("2006-01-02T15:04Z07:00"), t.Format(time.DateOnly), t.Format("2006-01"))
}

func (g oracleGenerator) arn() string {
	return "arn:aws:iam::" + drawOne(g, oracleAccount, oracleAccount, oracleStranger, oracleStranger+":x:"+oracleAccount) + ":user/" + g.word()
}

func (g oracleGenerator) arnPattern() string {
	account := drawOne(g, "*", g.blur(oracleAccount))
	return "arn:aws:iam:" + drawOne(g, "", "*") + ":" + account + ":" + g.blur("user/") + drawOne(g, "*", g.wordPattern(), g.wordPattern())
}

// oracleOperator is an operator with its qualifiers.
type oracleOperator struct {
	name string
	keys []string
	want func(oracleGenerator) string
}

var oracleOperators = func() (all []oracleOperator) {
	for _, f := range oracleFamilies {
		for _, name := range f.operators {
			all = append(all, oracleOperator{name, f.keys, f.want})
			if name == "Null" {
				continue
			}
			all = append(all, oracleOperator{name + "IfExists", f.keys, f.want})
			for _, set := range []string{"ForAllValues:", "ForAnyValue:"} {
				keys := []string{f.listKey}
				all = append(all, oracleOperator{set + name, keys, f.want}, oracleOperator{set + name + "IfExists", keys, f.want})
			}
		}
	}
	return all
}()

func (g oracleGenerator) conditions() jsonObject {
	block := jsonObject{}
	for len(block) == 0 || g.percent(20) {
		operator, byKey := drawOne(g, oracleOperators...), jsonObject{}
		for _, i := range g.Perm(len(operator.keys)) {
			if len(byKey) == 0 || g.percent(15) {
				byKey[g.anyCase(operator.keys[i])] = drawElement(g, func() any { return g.maybeUnquoted(operator.want(g)) })
			}
		}
		block[operator.name] = byKey
	}
	return block
}

func (g oracleGenerator) maybeUnquoted(value string) any {
	if g.percent(50) && json.Valid([]byte(value)) {
		return json.RawMessage(value)
	}
	return value
}

// keys returns a request context. Some keys are absent, and some values have the wrong type.
func (g oracleGenerator) keys() map[string][]string {
	keys := map[string][]string{}
	for _, f := range oracleFamilies {
		for _, key := range slices.Concat(f.keys, slices.Repeat([]string{f.listKey}, g.IntN(4))) {
			key = strings.ToLower(key)
			if g.percent(75) {
				keys[key] = append(keys[key], f.value(g))
			} else if g.percent(15) {
				keys[key] = append(keys[key], drawOne(g, "", "NaN", "Inf", "9x"))
			}
		}
	}
	return keys
}

// oraclePool holds policies and contexts for many cases, because parsing costs far more than evaluation.
type oraclePool struct {
	documents map[policy.Kind][]*oracleDocument
	keys      []map[string][]string
}

func (g oracleGenerator) pair(pool *oraclePool) *oracleCase {
	draw := func(kind policy.Kind, counts ...int) (documents []*oracleDocument) {
		for range drawOne(g, counts...) {
			documents = append(documents, drawOne(g, pool.documents[kind]...))
		}
		return documents
	}
	c := &oracleCase{keys: drawOne(g, pool.keys...), trust: g.percent(15)}
	if c.trust {
		c.request, c.resource = g.roleRequest(), draw(policy.TrustPolicy, 1)
	} else {
		c.request, c.resource = g.bucketRequest(), draw(policy.BucketPolicy, 0, 1, 1, 1, 1)
		c.resourceOnlyDenies = g.percent(5)
		if g.percent(15) {
			c.acl = drawOne(g, policy.GrantToAccount, policy.GrantToAll)
		}
	}
	c.request.Context = policy.Keys(c.keys)
	if p := c.request.Principal; p.Account != "" && !p.Root {
		c.identity = draw(policy.IdentityPolicy, 0, 1, 1, 2, 3)
		if p.RoleARN != "" {
			c.session = draw(policy.IdentityPolicy, 0, 1, 1, 2)
		}
	}
	return c
}

func (g oracleGenerator) bucketRequest() policy.Request {
	r := policy.Request{Action: drawOne(g, oracleActions...), Resource: "arn:aws:s3:::data", ResourceAccount: oracleAccount}
	if g.percent(92) {
		r.Principal = drawOne(g, oracleCallers...)
	}
	if r.Action != "s3:ListBucket" {
		r.Resource += drawOne(g, "/", "/", "/", "2/") + g.word() + drawOne(g, "", "/"+g.word())
	}
	return r
}

func (g oracleGenerator) roleRequest() policy.Request {
	r := policy.Request{Resource: "arn:aws:iam::" + oracleAccount + ":role/reader", ResourceAccount: oracleAccount}
	r.Action, r.Principal = "sts:AssumeRole", drawOne(g, oracleCallers...)
	if g.percent(20) {
		r.Action, r.Principal = "sts:AssumeRoleWithWebIdentity", policy.Principal{Federated: oracleProvider}
	}
	return r
}
