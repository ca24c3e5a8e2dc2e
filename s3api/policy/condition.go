package policy

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// condition compares one key with a list of alternatives. The family selects patterns or scalars.
type condition struct {
	operator
	key      string
	patterns []pattern
	scalars  []scalar
	// operatorName is the operator as written. doubt is a mistake in a value that only a stored policy may have.
	operatorName string
	doubt        error
}

// at adds the condition's path in its statement to err.
func (c *condition) at(err error) error { return at(err, "Condition", c.operatorName, c.key) }

// holdsWithoutKeys reports whether the condition holds for a request that has no condition keys.
func (c *condition) holdsWithoutKeys() bool { return new(matcher).holds(c) }

// scalar is an address range, or a number that may stand for a date or a boolean.
type scalar struct {
	number  float64
	network netip.Prefix
}

func (p parser) conditions(statement object) ([]condition, error) {
	block, ok := statement["Condition"].(object)
	if !ok && statement.has("Condition") {
		return nil, at(errors.New("element Condition must be a JSON object"), "Condition")
	}
	var conditions []condition
	for _, name := range block.names() {
		op, err := parseOperator(name)
		if err != nil {
			return nil, at(err, "Condition", name)
		}
		keys, _ := block[name].(object)
		if len(keys) == 0 {
			return nil, at(fmt.Errorf("condition %s must be a JSON object with at least one key", name), "Condition", name)
		}
		for _, key := range keys.names() {
			c, err := p.condition(op, key, asList(keys[key]))
			if err != nil {
				return nil, at(fmt.Errorf("condition %s: %w", name, err), "Condition", name, key)
			}
			c.operatorName = name
			conditions = append(conditions, c)
		}
	}
	return conditions, nil
}

func (p parser) condition(op operator, key string, values []any) (c condition, err error) {
	c.operator = op
	if c.key, err = p.key(key); err != nil {
		return c, err
	}
	if len(values) == 0 {
		return c, fmt.Errorf("key %.100q has no values", key)
	}
	for _, v := range values {
		text, ok := asScalar(v)
		if !ok {
			return c, fmt.Errorf("values of %.100q must be strings, numbers or booleans", key)
		}
		if err := p.addValue(&c, text); err != nil {
			return c, at(fmt.Errorf("invalid value %.100q for %.100q: %w", text, key, err), item(text))
		}
	}
	return c, nil
}

var scalarForms = map[family]string{
	numericFamily: "a decimal number",
	dateFamily:    "an ISO 8601 date such as 2030-03-04T12:00:00Z, or seconds since 1970",
	boolFamily:    "true or false",
	nullFamily:    "true or false",
	addressFamily: "an IP address or a CIDR range",
}

// grantSpelling removes what is optional in a list of grantees. A Context returns such lists in the same form.
var grantSpelling = strings.NewReplacer(`"`, "", " ", "")

func (p parser) addValue(c *condition, text string) error {
	if !c.family.usesPatterns() {
		s, ok := parseScalar(c.family, text)
		if !ok {
			return fmt.Errorf("must be %s", scalarForms[c.family])
		}
		if c.family == numericFamily && math.Abs(s.number) >= 1<<53 {
			// A float64 would also equal its neighbours, such as the numeric id of another user.
			return errors.New("too large to compare exactly: use a String operator")
		}
		if c.family == dateFamily && c.doubt == nil {
			c.doubt = at(checkEpoch(text), item(text))
		}
		c.scalars = append(c.scalars, s)
		return nil
	}
	if c.family == binaryFamily {
		// Requests carry binary values in base64 too, so the canonical texts are compared.
		raw, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return errors.New("must be base64")
		}
		text = base64.StdEncoding.EncodeToString(raw)
	}
	if strings.HasPrefix(c.key, "s3:x-amz-grant-") {
		text = grantSpelling.Replace(text)
	}
	pat, err := p.pattern(text, c.family == likeFamily || c.family == arnFamily)
	c.patterns = append(c.patterns, pat)
	return err
}

func parseScalar(f family, text string) (s scalar, ok bool) {
	switch f {
	case numericFamily:
		s.number, ok = parseNumber(text)
	case dateFamily:
		s.number, ok = parseDate(text)
	case addressFamily:
		s.network, ok = parseNetwork(text)
	default:
		s.number, ok = parseBool(text)
	}
	return s, ok
}

// holds reports whether the request satisfies the condition.
func (m *matcher) holds(c *condition) bool {
	if c.family == addressFamily && c.key == "aws:sourceip" && m.sourceIP.IsValid() {
		m.charge(bytesPerStep * len(c.scalars))
		return c.contains(m.sourceIP) != c.negated
	}
	values := m.values(c.key)
	absent := len(values) == 0
	switch {
	case absent && (c.ifExists || c.forAll):
		return true
	case absent && c.forAny:
		return false
	case c.family == nullFamily:
		return m.matchScalars(c, strconv.FormatBool(absent))
	}
	// A plain negated operator requires that no value matches, which is what ForAllValues means.
	needAll := c.forAll || c.negated && !c.forAny
	for _, v := range values {
		if satisfied := m.matchValue(c, v) != c.negated; satisfied != needAll || m.exhausted() {
			return satisfied
		}
	}
	return needAll
}

// matchValue reports whether a value from the request matches any of the condition's alternatives.
func (m *matcher) matchValue(c *condition, value string) bool {
	if !c.family.usesPatterns() {
		return m.matchScalars(c, value)
	}
	s := subject{text: value, fold: c.family == ignoreCaseFamily}
	if c.family == arnFamily {
		m.charge(len(value))
		if s = arnSubject(value); s.fieldsEnd == 0 {
			return false
		}
	}
	return m.matchList(&patternList{patterns: c.patterns}, s)
}

func (m *matcher) matchScalars(c *condition, value string) bool {
	if !m.charge(bytesPerStep * (len(value) + len(c.scalars))) {
		return false
	}
	got, ok := parseScalar(c.family, value)
	if !ok {
		return false
	}
	if c.family == addressFamily {
		return got.network.IsSingleIP() && c.contains(got.network.Addr())
	}
	return slices.ContainsFunc(c.scalars, func(want scalar) bool { return c.accepts.holds(got.number, want.number) })
}

// contains reports whether one of the condition's networks contains an address.
func (c *condition) contains(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	return slices.ContainsFunc(c.scalars, func(s scalar) bool { return s.network.Contains(addr) })
}
