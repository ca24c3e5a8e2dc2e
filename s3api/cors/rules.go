package cors

import (
	"slices"
	"strconv"
	"strings"

	"catena/s3api/edge/head"
	"catena/s3api/s3err"
)

// MaxRules is the maximum number of rules in a configuration.
const MaxRules = 100

// Limits of a rule.
const (
	maxID    = 255
	maxValue = 1024 // an origin or the name of a header
	// maxResponse limits the values of the headers for one response, and maxExpose those in Rule.Expose. A proxy may take a
	// response with large headers for a failure of the server.
	maxResponse, maxExpose = 4 << 10, 2 << 10
)

// Rules is the configuration of a bucket. The first rule that matches a request applies.
type Rules []Rule

// Rule allows requests from some origins.
type Rule struct {
	ID string
	// Each of Origins and Headers can contain one "*", which matches any text. Headers ignore case.
	Origins, Methods, Headers []string
	// Expose lists the response headers that a page may read.
	Expose []string
	// MaxAge is the number of seconds for which a browser may cache a preflight response. It is optional.
	MaxAge *int64
}

// Validate returns an *s3err.Error for the first mistake. Valid rules contain nothing that could split a header.
func (rs Rules) Validate() error {
	if len(rs) == 0 || len(rs) > MaxRules {
		return s3err.NewMessage(s3err.MalformedXML, "A CORS configuration must have 1 to 100 rules.")
	}
	for i := range rs {
		if err := rs[i].validate(); err != nil {
			return err
		}
	}
	return nil
}

func (r *Rule) validate() error {
	if len(r.Origins) == 0 || len(r.Methods) == 0 {
		return s3err.NewMessage(s3err.MalformedXML, "A CORS rule must have an AllowedOrigin and an AllowedMethod.")
	}
	if len(r.ID) > maxID {
		return s3err.NewMessage(s3err.InvalidRequest, "The ID of a CORS rule is longer than 255 bytes.")
	}
	for _, m := range r.Methods {
		if !isMethod(m) {
			return s3err.NewMessage(s3err.InvalidRequest, "Found unsupported HTTP method in CORS config. Unsupported method is "+m+
				". Use GET, HEAD, PUT, POST or DELETE.")
		}
	}
	if err := checkValues("AllowedOrigin", r.Origins, isOrigin, 1); err != nil {
		return err
	}
	if err := checkValues("AllowedHeader", r.Headers, head.ValidName, 1); err != nil {
		return err
	}
	if len(strings.Join(r.Expose, ", ")) > maxExpose {
		return s3err.NewMessage(s3err.InvalidRequest, "The ExposeHeader elements of a CORS rule are longer than 2048 bytes in total.")
	}
	return checkValues("ExposeHeader", r.Expose, head.ValidName, 0)
}

func checkValues(element string, values []string, valid func(string) bool, wildcards int) error {
	for _, v := range values {
		var problem string
		switch n := strings.Count(v, "*"); {
		case len(v) > maxValue || !valid(v):
			problem = "is empty, too long, or contains an invalid character."
		case n > 0 && wildcards == 0:
			problem = "can not have a wildcard."
		case n > wildcards:
			problem = "can not have more than one wildcard."
		default:
			continue
		}
		return s3err.NewMessage(s3err.InvalidRequest, element+" "+strconv.Quote(v)+" "+problem)
	}
	return nil
}

func methods() []string { return []string{"GET", "HEAD", "PUT", "POST", "DELETE"} }

func isMethod(m string) bool { return slices.Contains(methods(), m) }

// isOrigin reports whether s is one word of printable ASCII, as the origins that browsers send are.
func isOrigin(s string) bool {
	return s != "" && len(s) <= maxValue && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' })
}
