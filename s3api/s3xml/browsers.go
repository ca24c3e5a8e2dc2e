package s3xml

import (
	"errors"
	"io"
	"slices"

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
	err = document(limited, "CORSConfiguration", group(list("CORSRule", 1, cors.MaxRules, (*[]cors.Rule)(&rules), corsRule)))
	if limited.N == 0 {
		return nil, s3err.NewMessage(s3err.MaxMessageLengthExceeded, "A CORS configuration can have at most 64 KiB.")
	}
	if err != nil {
		return nil, err
	}
	return rules, nil
}

func corsRule(r *cors.Rule) reader {
	return group(
		optional("ID", verbatim(&r.ID)),
		list("AllowedOrigin", 1, unlimited, &r.Origins, trimmed), list("AllowedMethod", 1, unlimited, &r.Methods, trimmed),
		list("AllowedHeader", 0, unlimited, &r.Headers, trimmed), list("ExposeHeader", 0, unlimited, &r.Expose, trimmed),
		optional("MaxAgeSeconds", allocated(&r.MaxAge, func(n *int64) reader {
			return integer(n, 32).then(func() error {
				if *n < 0 {
					return errors.New("the number must not be negative")
				}
				return nil
			})
		})),
	).then(func() error {
		// Templates leave an empty element for an empty list.
		r.Headers, r.Expose = slices.DeleteFunc(r.Headers, isEmpty), slices.DeleteFunc(r.Expose, isEmpty)
		return cors.Rules{*r}.Validate()
	})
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
