package policy_test

import (
	"math/big"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// oracleOutcome is the result of a condition with an operator, which includes its qualifiers.
type oracleOutcome struct {
	operator string
	met      bool
}

// meetsConditions evaluates every condition, so that the counts do not depend on the order of a map.
func (c *oracleCase) meetsConditions(d *oracleDocument, s jsonObject) bool {
	all := true
	block, _ := s["Condition"].(jsonObject)
	for operator, byKey := range block {
		for key, wanted := range byKey.(jsonObject) {
			met := c.meets(d, operator, c.keys[strings.ToLower(key)], wanted)
			c.outcomes[oracleOutcome{operator, met}]++
			all = all && met
		}
	}
	return all
}

// meets follows "Condition operators" and "Creating a condition with multiple keys or values".
func (c *oracleCase) meets(d *oracleDocument, operator string, values []string, wanted any) bool {
	operator, forAll := strings.CutPrefix(operator, "ForAllValues:")
	operator, forAny := strings.CutPrefix(operator, "ForAnyValue:")
	operator, ifExists := strings.CutSuffix(operator, "IfExists")
	positive := strings.Replace(operator, "Not", "", 1)
	negated, absent := positive != operator, len(values) == 0
	passes := func(value string) bool {
		return negated != anyString(wanted, func(want string) bool { return c.compare(d, positive, value, want) })
	}
	switch {
	case operator == "Null":
		return anyString(wanted, func(want string) bool { return want == strconv.FormatBool(absent) })
	case ifExists && absent:
		return true
	case forAll:
		// The guide also lets "a null data set, such as an empty string" pass. Here it is a value, or an empty s3:prefix would pass.
		return !slices.ContainsFunc(values, func(value string) bool { return !passes(value) })
	case forAny:
		return slices.ContainsFunc(values, passes)
	case absent:
		return negated
	}
	return passes(values[0]) // keys with several values require a set operator
}

// compare applies an operator without negation to one value of the request and one of the policy.
func (c *oracleCase) compare(d *oracleDocument, operator, value, want string) bool {
	literal, ok := c.substitute(d, want, strings.Clone)
	if !ok {
		return false
	}
	pattern, _ := c.substitute(d, want, markWildcards)
	switch operator {
	case "StringEquals", "Bool":
		return value == literal
	case "StringEqualsIgnoreCase":
		return strings.EqualFold(value, literal)
	case "StringLike":
		return oracleLike(pattern, value)
	case "ArnEquals", "ArnLike":
		return oracleARNLike(pattern, value)
	case "BinaryEquals":
		return value == want // the guide's example has base64 in the request too
	case "IpAddress":
		if _, network, err := net.ParseCIDR(want); err == nil {
			return network.Contains(net.ParseIP(value))
		}
		return net.ParseIP(want).Equal(net.ParseIP(value))
	}
	if relation, ok := strings.CutPrefix(operator, "Numeric"); ok {
		a, valid := new(big.Rat).SetString(value)
		b, _ := new(big.Rat).SetString(want)
		return valid && oracleRelation(relation, a.Cmp(b))
	}
	a, valid := oracleDate(value)
	b, _ := oracleDate(want)
	return valid && oracleRelation(strings.TrimPrefix(operator, "Date"), a.Compare(b))
}

func oracleRelation(name string, sign int) bool {
	return sign < 0 && strings.HasPrefix(name, "LessThan") ||
		sign > 0 && strings.HasPrefix(name, "GreaterThan") ||
		sign == 0 && strings.HasSuffix(name, "Equals")
}

// oracleDate parses Unix time and the W3C's forms of ISO 8601.
func oracleDate(text string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", time.DateOnly, "2006-01"} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	return time.Unix(seconds, 0), err == nil
}

// Patterns represent wildcards by bytes that UTF-8 does not use. A '*' or '?' from a variable then stays literal.
const (
	oracleAnyText = "\xff"
	oracleAnyRune = "\xfe"
)

var markWildcards = strings.NewReplacer("*", oracleAnyText, "?", oracleAnyRune).Replace

func oracleLike(pattern, text string) bool {
	if pattern == "" {
		return text == ""
	}
	_, size := utf8.DecodeRuneInString(text)
	switch pattern[:1] {
	case oracleAnyText:
		return oracleLike(pattern[1:], text) || text != "" && oracleLike(pattern, text[size:])
	case oracleAnyRune:
		return text != "" && oracleLike(pattern[1:], text[size:])
	}
	return text != "" && pattern[0] == text[0] && oracleLike(pattern[1:], text[1:])
}

// oracleARNLike matches each of the six components separately.
func oracleARNLike(pattern, arn string) bool {
	components := strings.SplitN(arn, ":", 6)
	return len(components) == 6 && slices.EqualFunc(strings.SplitN(pattern, ":", 6), components, oracleLike)
}
