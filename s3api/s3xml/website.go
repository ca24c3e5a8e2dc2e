package s3xml

import (
	"io"

	"catena/s3api/s3err"
	"catena/s3api/website"
)

// Website is the body of PutBucketWebsite, and the response to GetBucketWebsite.
type Website struct{ website.Config }

// DecodeWebsite decodes and validates a WebsiteConfiguration. Errors are those of DecodeDelete, and InvalidArgument.
func DecodeWebsite(r io.Reader) (x Website, err error) {
	err = document(r, "WebsiteConfiguration", group(
		optional("RedirectAllRequestsTo", allocated(&x.RedirectAll, func(to *website.Redirect) reader {
			return group(required("HostName", trimmed(&to.Host)), optional("Protocol", trimmed(&to.Protocol)))
		})),
		optional("IndexDocument", group(required("Suffix", verbatim(&x.Index)))),
		optional("ErrorDocument", group(required("Key", verbatim(&x.ErrorKey)))),
		optional("RoutingRules", group(list("RoutingRule", 0, website.MaxRules, &x.Rules, routingRule))),
	))
	if err != nil {
		return Website{}, err
	}
	if err := x.Validate(); err != nil {
		return Website{}, s3err.NewMessage(s3err.InvalidArgument, "The website configuration is not valid: "+err.Error()+".")
	}
	return x, nil
}

func routingRule(r *website.Rule) reader {
	return group(
		optional("Condition", group(
			optional("KeyPrefixEquals", verbatim(&r.Prefix)),
			optional("HttpErrorCodeReturnedEquals", integer(&r.OnStatus, 32)),
		)),
		required("Redirect", group(
			optional("HostName", trimmed(&r.Host)),
			optional("Protocol", trimmed(&r.Protocol)),
			optional("ReplaceKeyWith", allocated(&r.NewKey, verbatim)),
			optional("ReplaceKeyPrefixWith", allocated(&r.NewPrefix, verbatim)),
			optional("HttpRedirectCode", integer(&r.Status, 32)),
		)),
	)
}

// AppendXML appends the WebsiteConfiguration document.
func (x Website) AppendXML(dst []byte) []byte {
	d := begin(dst, "WebsiteConfiguration")
	if x.RedirectAll != nil {
		d.redirect("RedirectAllRequestsTo", *x.RedirectAll)
	}
	if x.Index != "" {
		d.open("IndexDocument")
		d.text("Suffix", x.Index)
		d.close("IndexDocument")
	}
	if x.ErrorKey != "" {
		d.open("ErrorDocument")
		d.text("Key", x.ErrorKey)
		d.close("ErrorDocument")
	}
	if len(x.Rules) > 0 {
		d.open("RoutingRules")
		for _, r := range x.Rules {
			d.routingRule(r)
		}
		d.close("RoutingRules")
	}
	return d.end("WebsiteConfiguration")
}

func (d *doc) routingRule(r website.Rule) {
	d.open("RoutingRule")
	if r.Prefix != "" || r.OnStatus != 0 {
		d.open("Condition")
		d.opt("KeyPrefixEquals", r.Prefix)
		if r.OnStatus != 0 {
			d.num("HttpErrorCodeReturnedEquals", r.OnStatus)
		}
		d.close("Condition")
	}
	d.redirect("Redirect", r.Redirect)
	d.close("RoutingRule")
}

func (d *doc) redirect(name string, r website.Redirect) {
	d.open(name)
	d.opt("HostName", r.Host)
	d.opt("Protocol", r.Protocol)
	if r.NewKey != nil {
		d.text("ReplaceKeyWith", *r.NewKey)
	}
	if r.NewPrefix != nil {
		d.text("ReplaceKeyPrefixWith", *r.NewPrefix)
	}
	if r.Status != 0 {
		d.num("HttpRedirectCode", r.Status)
	}
	d.close(name)
}
