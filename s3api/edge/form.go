package edge

import (
	"slices"
	"strings"
	"time"

	"catena/s3api/body"
	"catena/s3api/edge/head"
	"catena/s3api/form"
	"catena/s3api/sigv4"
	"catena/s3api/stage"
)

// The signature, the key and the headers of a PostObject are fields of a form in its body. They replace those of the HTTP
// request, which nobody has signed. Authorization, the handler and the rules for overload then see an ordinary upload.

// postedForm is a form that satisfies its policy.
type postedForm struct {
	*form.Form
	size form.Range // of the file
}

// verifyForm checks the signature and the policy of a form, and adopts its key and headers.
func (ex *exchange) verifyForm(f *form.Form) (*sigv4.Result, error) {
	defer ex.awaitProcessor(ex.srv.arrivals).release()
	defer ex.stages.Record(stage.Auth, time.Now())
	ex.claim = sigv4.ClaimOfForm(f.Fields)
	res, err := ex.verifier().VerifyForm(f.Fields)
	if err != nil {
		return nil, err
	}
	if err := ex.adoptFields(f); err != nil {
		return nil, err
	}
	size, err := f.Check(ex.route.Bucket, ex.srv.cfg.Now())
	if err != nil {
		return nil, err
	}
	size.Max = min(size.Max, ex.srv.cfg.MaxObjectSize)
	ex.form = &postedForm{f, size}
	return res, nil
}

// adoptFields replaces the route and the headers. Only the headers that describe the browser remain.
func (ex *exchange) adoptFields(f *form.Form) error {
	key, err := f.Key()
	if err != nil {
		return err
	}
	object, err := ex.route.WithFormKey(key)
	if err != nil {
		return err
	}
	h := *ex.h
	if h.Fields, err = f.Header(ex.srv.cfg.Head.MaxFields); err != nil {
		return err
	}
	for _, field := range ex.h.Fields {
		if field.Name == "origin" || field.Name == "referer" || field.Name == "user-agent" {
			h.Fields = append(h.Fields, field)
		}
	}
	ex.publish(func() { ex.route, ex.h = object, &h })
	return nil
}

// openFile makes the file of the form the body of the request.
func (ex *exchange) openFile(res *sigv4.Result) error {
	digests := slices.DeleteFunc(slices.Clone(ex.h.Fields), func(f head.Field) bool {
		return f.Name != "content-md5" && !strings.HasPrefix(f.Name, "x-amz-checksum-")
	})
	// Like a chunked body, the file has no announced length.
	spec, err := body.SpecOf(&head.Head{Fields: digests, Chunked: true}, res, body.Limits{MaxLength: ex.form.size.Max})
	if err != nil {
		return err
	}
	file, err := ex.form.Open(ex.form.size, ex.h.ContentLength)
	if err != nil {
		return err
	}
	ex.req.Success = ex.form.Success()
	ex.req.Body = body.New(file, spec)
	ex.req.Body.LimitHashing(ex.acquireProcessor)
	ex.req.Body.HashWith(&ex.srv.md5)
	return nil
}
