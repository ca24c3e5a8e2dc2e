package edge

import (
	"errors"
	"strings"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/form"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
	"catena/s3api/stage"
)

var errNeedsBody = errors.New("edge: the signature cannot be verified without the body")

// authenticate parses the route and finds out who has sent the request. It returns no Result for a preflight request.
func (ex *exchange) authenticate() (*sigv4.Result, error) {
	verify := ex.verify
	res, err := verify()
	if err == errNeedsBody {
		if verify, err = ex.readSignedBody(); err != nil {
			return nil, err
		}
		res, err = verify()
	}
	if err != nil && ex.srv.cfg.ReloadKeys != nil && (isUnknownKey(err) || s3err.Is(err, s3err.ServiceUnavailable)) {
		res, err = ex.verifyAfterReload(verify)
	}
	return res, ex.paceGuess(err)
}

// readSignedBody reads the part of the body that authentication needs, and returns the function that verifies it. While it
// waits for the client, the request has no place in the budget of arrivals, and can lose its slot like any slow upload.
func (ex *exchange) readSignedBody() (verify func() (*sigv4.Result, error), err error) {
	ex.waitedEarly = true
	if ex.route.Op.IsCall() {
		return ex.verify, ex.readQueryCall()
	}
	f, err := form.Read(ex.c.wire, ex.h.Fields.Joined("content-type"))
	return func() (*sigv4.Result, error) { return ex.verifyForm(f) }, err
}

func isUnknownKey(err error) bool {
	return s3err.Is(err, s3err.InvalidAccessKeyId) || s3err.Is(err, s3err.InvalidToken)
}

// verifyAfterReload repeats verify with current keys. Another gateway may just have created the key, so without a reload an
// unknown key gets an error that clients retry. A known key can pass even then, because a failure starts the grace period.
func (ex *exchange) verifyAfterReload(verify func() (*sigv4.Result, error)) (*sigv4.Result, error) {
	reloaded := ex.reloadKeys()
	res, err := verify()
	if !reloaded && isUnknownKey(err) {
		return nil, s3err.NewMessage(s3err.ServiceUnavailable, "This server does not know the access key, and cannot look it up at the moment. Please try again.")
	}
	return res, err
}

// reloadKeys calls Config.ReloadKeys. Meanwhile other requests can take the slot.
func (ex *exchange) reloadKeys() bool {
	ex.waitedEarly = true
	ex.c.pace.begin(waitQueue, ex.srv.clock())
	defer ex.c.pace.endQueue()
	return ex.srv.cfg.ReloadKeys(ex.ctx)
}

// verify parses the route and verifies the signature of that same parse. If a trusted proxy names another host, it tries
// both names.
func (ex *exchange) verify() (res *sigv4.Result, err error) {
	defer ex.awaitProcessor(ex.srv.arrivals).release()
	defer ex.stages.Record(stage.Auth, time.Now())
	for _, host := range ex.hosts() {
		var parsed *route.Request
		parsed, err = route.Parse(ex.routeInput(host))
		if ex.publish(func() { ex.route = parsed }); err != nil {
			continue
		}
		switch op := parsed.Op; {
		case op == route.OptionsPreflight:
			ex.host = host
			return nil, nil
		case op == route.PostObject, op.IsCall() && ex.call.params == nil:
			ex.host = host
			return nil, errNeedsBody
		case op == route.Extension && ex.hasBearerToken(): // an extension that takes tokens verifies them itself
			ex.host = host
			return &sigv4.Result{Principal: sigv4.Principal{Anonymous: true}, Kind: sigv4.AuthAnonymous}, nil
		}
		res, err = ex.verifier().Verify(&sigv4.Request{
			Route: ex.route, Headers: ex.h.Fields, Host: host, ContentLength: ex.h.ContentLength, BodySHA256: ex.call.bodySHA256,
		})
		if err == nil {
			ex.host = host
			return res, nil
		}
		ex.claim = sigv4.ClaimOf(ex.h.Fields, parsed.Query)
	}
	return nil, err
}

// BearerToken returns the token in the Authorization header, and whether there is one. Only a route.Extension may have one. Its
// Request is then anonymous.
func BearerToken(fields head.Fields) (string, bool) {
	scheme, token, _ := strings.Cut(fields.Get("authorization"), " ")
	return token, strings.EqualFold(scheme, "Bearer")
}

func (ex *exchange) hasBearerToken() bool {
	_, ok := BearerToken(ex.h.Fields)
	return ok
}

func (ex *exchange) routeInput(host string) route.Input {
	contentType := strings.ToLower(ex.h.Fields.Get("content-type"))
	return route.Input{
		Method: ex.h.Method, Target: ex.h.Target, Host: host, Domains: ex.srv.cfg.Domains,
		CopySource: ex.h.Fields.Has("x-amz-copy-source"),
		Extension:  ex.srv.cfg.IsExtension != nil && ex.srv.cfg.IsExtension(ex.h),
		Queue:      ex.srv.cfg.HasQueues && isQueueCall(ex.h),
		Account:    ex.h.Fields.Has("x-amz-account-id"),
		Form:       strings.HasPrefix(contentType, "multipart/form-data"),
		URLEncoded: strings.HasPrefix(contentType, "application/x-www-form-urlencoded"),
	}
}
