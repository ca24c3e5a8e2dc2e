package policy

import (
	"fmt"
	"strings"
)

// operator is a condition operator with its prefix and suffix.
type operator struct {
	family   family
	accepts  ordering // for numbers, dates and booleans
	negated  bool
	forAll   bool
	forAny   bool
	ifExists bool
}

// family determines how an operator reads and compares its values.
type family uint8

const (
	stringFamily family = iota
	ignoreCaseFamily
	likeFamily
	arnFamily
	binaryFamily
	numericFamily
	dateFamily
	boolFamily
	nullFamily
	addressFamily
)

// usesPatterns reports whether the family's values are patterns. The others are scalars.
func (f family) usesPatterns() bool { return f <= binaryFamily }

// ordering is a set of results of comparing the request's value with the policy's.
type ordering uint8

const (
	orderLess ordering = 1 << iota
	orderEqual
	orderGreater
)

func (o ordering) holds(a, b float64) bool {
	return a < b && o&orderLess != 0 || a == b && o&orderEqual != 0 || a > b && o&orderGreater != 0
}

var operators = map[string]operator{
	"StringEquals":              {family: stringFamily},
	"StringNotEquals":           {family: stringFamily, negated: true},
	"StringEqualsIgnoreCase":    {family: ignoreCaseFamily},
	"StringNotEqualsIgnoreCase": {family: ignoreCaseFamily, negated: true},
	"StringLike":                {family: likeFamily},
	"StringNotLike":             {family: likeFamily, negated: true},

	"NumericEquals":            {family: numericFamily, accepts: orderEqual},
	"NumericNotEquals":         {family: numericFamily, accepts: orderEqual, negated: true},
	"NumericLessThan":          {family: numericFamily, accepts: orderLess},
	"NumericLessThanEquals":    {family: numericFamily, accepts: orderLess | orderEqual},
	"NumericGreaterThan":       {family: numericFamily, accepts: orderGreater},
	"NumericGreaterThanEquals": {family: numericFamily, accepts: orderGreater | orderEqual},

	"DateEquals":            {family: dateFamily, accepts: orderEqual},
	"DateNotEquals":         {family: dateFamily, accepts: orderEqual, negated: true},
	"DateLessThan":          {family: dateFamily, accepts: orderLess},
	"DateLessThanEquals":    {family: dateFamily, accepts: orderLess | orderEqual},
	"DateGreaterThan":       {family: dateFamily, accepts: orderGreater},
	"DateGreaterThanEquals": {family: dateFamily, accepts: orderGreater | orderEqual},

	// Amazon defines ArnEquals and ArnLike as identical.
	"ArnEquals":    {family: arnFamily},
	"ArnLike":      {family: arnFamily},
	"ArnNotEquals": {family: arnFamily, negated: true},
	"ArnNotLike":   {family: arnFamily, negated: true},

	"IpAddress":    {family: addressFamily},
	"NotIpAddress": {family: addressFamily, negated: true},
	"BinaryEquals": {family: binaryFamily},
	"Bool":         {family: boolFamily, accepts: orderEqual},
	"Null":         {family: nullFamily, accepts: orderEqual},
}

func parseOperator(text string) (operator, error) {
	name, forAll := strings.CutPrefix(text, "ForAllValues:")
	name, forAny := strings.CutPrefix(name, "ForAnyValue:")
	name, ifExists := strings.CutSuffix(name, "IfExists")
	op, ok := operators[name]
	if !ok || forAll && forAny || op.family == nullFamily && ifExists {
		return op, fmt.Errorf("unknown condition operator %.100q", text)
	}
	op.forAll, op.forAny, op.ifExists = forAll, forAny, ifExists
	return op, nil
}
