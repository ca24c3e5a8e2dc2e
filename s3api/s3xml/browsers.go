package s3xml

import (
	"io"
	"strconv"
	"strings"

	"catena/s3api/cors"
	"catena/s3api/s3err"
)

// MaxCORS is the maximum size of a CORSConfiguration document, as at Amazon.
const MaxCORS = 64 << 10

// CORS is the response to GetBucketCors.
type CORS cors.Rules

// DecodeCORS decodes and validates the body of PutBucketCors. Errors are those of DecodeDelete and of cors.Rules.Validate,
// and MaxMessageLengthExceeded.
func DecodeCORS(r io.Reader) (rules cors.Rules, err error) {
	limited := &io.LimitedReader{R: r, N: MaxCORS + 1}
	err = document(limited, "CORSConfiguration", func(s *scanner) error {
		return s.children(func(name string) error {
			if name != "CORSRule" {
				return malformed("unknown element " + name)
			}
			rule, err := decodeCORSRule(s)
			rules = append(rules, rule)
			return err
		})
	})
	if limited.N == 0 {
		return nil, s3err.New(s3err.MaxMessageLengthExceeded)
	}
	if err != nil {
		return nil, err
	}
	return rules, rules.Validate()
}

func decodeCORSRule(s *scanner) (r cors.Rule, err error) {
	f := textElements{}
	lists := map[string]*[]string{"AllowedOrigin": &r.Origins, "AllowedMethod": &r.Methods, "AllowedHeader": &r.Headers, "ExposeHeader": &r.Expose}
	err = s.children(func(name string) error {
		if name == "ID" || name == "MaxAgeSeconds" {
			return f.read(s, name)
		}
		list := lists[name]
		if list == nil {
			return malformed("unknown element " + name)
		}
		text, err := s.text()
		*list = append(*list, strings.TrimSpace(text))
		return err
	})
	if err != nil {
		return r, err
	}
	r.ID = f["ID"]
	if _, ok := f["MaxAgeSeconds"]; ok {
		n, err := strconv.ParseInt(f.trimmed("MaxAgeSeconds"), 10, 32)
		if err != nil || n < 0 {
			return r, malformed("invalid MaxAgeSeconds")
		}
		r.MaxAge = &n
	}
	return r, nil
}

// AppendXML appends the CORSConfiguration document.
func (x CORS) AppendXML(dst []byte) []byte {
	d := begin(dst, "CORSConfiguration")
	list := func(name string, values []string) {
		for _, v := range values {
			d.text(name, v)
		}
	}
	for _, r := range x {
		d.open("CORSRule")
		d.opt("ID", r.ID)
		list("AllowedOrigin", r.Origins)
		list("AllowedMethod", r.Methods)
		list("AllowedHeader", r.Headers)
		list("ExposeHeader", r.Expose)
		if r.MaxAge != nil {
			d.num("MaxAgeSeconds", *r.MaxAge)
		}
		d.close("CORSRule")
	}
	return d.end("CORSConfiguration")
}

// PostResponse is the response to a form with success_action_status 201.
type PostResponse struct{ Location, Bucket, Key, ETag string }

// AppendXML appends the PostResponse document. As at Amazon, it has no namespace.
func (x *PostResponse) AppendXML(dst []byte) []byte {
	d := doc{append(dst, declaration...)}
	d.open("PostResponse")
	d.text("Location", x.Location)
	d.text("Bucket", x.Bucket)
	d.text("Key", x.Key)
	d.etag(x.ETag)
	return d.end("PostResponse")
}
