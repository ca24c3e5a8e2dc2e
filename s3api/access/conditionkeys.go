package access

import (
	"cmp"
	"crypto/tls"
	"math"
	"strconv"
	"strings"
	"time"

	"catena/s3api/edge"
	"catena/s3api/internal/sse"
	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3xml"
)

// A condition key describes what the request will do, and not how the client has spelled it. So a header that the
// operation ignores has no key, and another encoding of the same value does not escape a Deny. As at Amazon, a canned ACL
// and the equivalent grants have different keys.

// Values implements policy.Context.
func (e *evaluation) Values(key string) []string {
	if values := e.keys.Values(key); values != nil {
		return values
	}
	switch name, tag, _ := strings.Cut(key, "/"); name {
	case "aws:resourceaccount", "s3:resourceaccount":
		return single(e.request.ResourceAccount)
	case "s3:versionid":
		return single(e.on.version)
	case "s3:existingobjecttag":
		return tagValue(e.existingTags(), tag)
	case "s3:requestobjecttag", "aws:requesttag":
		return tagValue(e.newTags(), tag)
	case "s3:requestobjecttagkeys", "aws:tagkeys":
		return tagKeys(e.newTags())
	}
	if name, ok := strings.CutPrefix(key, "s3:"); ok {
		return e.s3Values(name)
	}
	if values := (requestKeys{e.p.a, e.p.req, e.p.start}).Values(key); values != nil {
		return values
	}
	return e.identity.Values(key)
}

// single returns value as a one-element list, or nil if it is empty.
func single(value string) []string { return optional(value, value != "") }

func optional(value string, ok bool) []string {
	if !ok {
		return nil
	}
	return []string{value}
}

// s3Values returns the values of the key "s3:" + name.
func (e *evaluation) s3Values(name string) []string {
	switch req := e.p.req; {
	case name == "x-amz-acl", grantHeaders[name] != "":
		return single(e.aclHeader(name))
	case strings.HasPrefix(name, "object-lock-"):
		return lockValues(name, e.newLock(), e.p.start)
	case name == sse.Header, name == sse.KeyIDHeader, name == sse.CustomerAlgorithmHeader:
		return e.encryptionValues(name)
	case name == "x-amz-copy-source" && e.p.source != nil:
		return single(e.p.source.name + "/" + e.p.source.key)
	case name == "locationconstraint" && req.Op == route.CreateBucket:
		return single(e.body().LocationConstraint)
	case name == "x-amz-website-redirect-location" && continuesUpload(req.Op):
		return single(e.upload().Headers.WebsiteRedirect)
	case name == "x-amz-storage-class" && continuesUpload(req.Op):
		return single(cmp.Or(e.upload().StorageClass, "STANDARD"))
	default:
		return append(parameterValues(name, req), signatureValues(name, req, e.p.start)...)
	}
}

// parameterValues returns the values of a key that is a header or a query parameter.
func parameterValues(name string, req *edge.Request) []string {
	op := req.Op
	isListing := op == route.ListObjects || op == route.ListObjectsV2 || op == route.ListObjectVersions || op == route.ListMultipartUploads || op.IsListen()
	completes := op == route.PutObject || op == route.PostObject || op == route.CopyObject || op == route.CompleteMultipartUpload
	header := req.Header.Get(name)
	hasHeader := header != "" // handlers treat an empty header as absent
	switch name {
	case "prefix", "delimiter":
		return optional(req.Query.Get(name), isListing && req.Query.Has(name))
	case "max-keys":
		return optional(strconv.Itoa(req.MaxKeys), isListing && req.Query.Has(name))
	case "objectcreationoperation":
		return optional(strconv.FormatBool(completes), createsObject(op) || continuesUpload(op))
	case "if-none-match": // an ETag instead of * would not prevent an overwrite
		return optional(header, completes && header == "*")
	case "if-match":
		return optional(header, hasHeader && (completes || op == route.DeleteObject))
	case "x-amz-metadata-directive":
		return optional(header, hasHeader && op == route.CopyObject)
	case "x-amz-object-ownership":
		return optional(header, hasHeader && op == route.CreateBucket)
	case "x-amz-storage-class", "x-amz-website-redirect-location":
		return optional(header, hasHeader && createsObject(op))
	}
	return nil
}

// signatureValues returns the values of a key about the connection or the signature.
func signatureValues(name string, req *edge.Request, now time.Time) []string {
	isV4 := !req.SignedAt.IsZero()
	switch {
	case name == "tlsversion":
		return optional(strings.TrimPrefix(tls.VersionName(req.TLSVersion()), "TLS "), req.TLSVersion() != 0)
	case req.Principal.Anonymous:
	case name == "signatureversion" && isV4:
		return single("AWS4-HMAC-SHA256")
	case name == "signatureversion":
		return single("AWS")
	case name == "signatureage": // version 2 has no time of signing, so it counts as older than any limit
		return single(strconv.FormatInt(now.Sub(req.SignedAt).Milliseconds(), 10))
	case name == "x-amz-content-sha256" && req.Header.Has(name):
		return single(req.Header.Get(name))
	case name == "x-amz-content-sha256":
		return single("UNSIGNED-PAYLOAD")
	case name == "authtype" && req.Auth.InHeader():
		return single("REST-HEADER")
	case name == "authtype" && req.Op == route.PostObject:
		return single("POST")
	case name == "authtype":
		return single("REST-QUERY-STRING")
	}
	return nil
}

func lockValues(name string, l objects.Lock, now time.Time) []string {
	isRetained := l.Retention.Mode != objects.NoRetention
	switch name {
	case "object-lock-mode":
		return single(l.Retention.Mode.String())
	case "object-lock-legal-hold":
		return single(l.Hold.String())
	case "object-lock-retain-until-date":
		return optional(l.Retention.Until.UTC().Format(time.RFC3339Nano), isRetained)
	case "object-lock-remaining-retention-days":
		return optional(strconv.Itoa(int(math.Ceil(l.Retention.Until.Sub(now).Hours()/24))), isRetained)
	}
	return nil
}

// body returns the decoded body. If there is none yet, the evaluation has to be repeated later.
func (e *evaluation) body() Body {
	if e.p.body == nil {
		e.err = cmp.Or(e.err, errNeedsBody)
		return Body{}
	}
	return *e.p.body
}

// newACL returns the ACL that the request sets.
func (e *evaluation) newACL() ACL {
	switch op := e.p.req.Op; {
	case continuesUpload(op):
		return ACL(e.upload().ACL)
	case e.p.acl == "" && (op == route.PutBucketAcl || op == route.PutObjectAcl):
		return e.body().ACL
	}
	return e.p.acl
}

// aclHeader returns the value that a header would have if the request set its ACL by headers.
func (e *evaluation) aclHeader(name string) string {
	if acl := e.newACL(); acl != "" && e.p.aclHeaders == nil {
		e.p.aclHeaders = acl.headers()
	}
	return e.p.aclHeaders[name]
}

// newLock returns the lock that the request sets. The handler refuses malformed headers.
func (e *evaluation) newLock() (l objects.Lock) {
	switch req := e.p.req; {
	case hasKeysInBody(req.Op):
		return e.body().Lock
	case continuesUpload(req.Op):
		return e.upload().Lock
	case createsObject(req.Op):
		l.Hold = objects.ParseLegalHold(req.Header.Get("x-amz-object-lock-legal-hold"))
		l.Retention.Mode = objects.ParseLockMode(req.Header.Get("x-amz-object-lock-mode"))
		l.Retention.Until, _ = time.Parse(time.RFC3339Nano, req.Header.Get("x-amz-object-lock-retain-until-date"))
	}
	return l
}

// newTags returns the tags that the request sets or removes. The handler refuses malformed headers.
func (e *evaluation) newTags() []objects.Tag {
	switch req := e.p.req; {
	case e.on == e.p.source:
		return nil
	case hasKeysInBody(req.Op):
		return e.body().Tags
	case continuesUpload(req.Op):
		return e.upload().Tags
	case e.p.copiesTags():
		return tagsOf(e.object(e.p.source))
	case e.p.sentTags == nil:
		e.p.sentTags = parseSentTags(req)
	}
	return e.p.sentTags
}

// parseSentTags returns the tags in a request's headers or query. The result is not nil.
func parseSentTags(req *edge.Request) []objects.Tag {
	tags := []objects.Tag{}
	switch {
	case createsObject(req.Op):
		sent, _ := s3xml.ParseTagQuery(req.Header.Get("x-amz-tagging"))
		for _, t := range sent[:min(len(sent), s3xml.MaxTags)] { // the handler refuses more
			tags = append(tags, objects.Tag(t))
		}
	case req.Op == route.UntagResource:
		for _, param := range req.Query {
			if param.Name == "tagKeys" {
				tags = append(tags, objects.Tag{Key: param.Value})
			}
		}
	}
	return tags
}

func (e *evaluation) existingTags() []objects.Tag {
	if !e.action.onObject {
		return nil
	}
	return tagsOf(e.object(e.on))
}

func tagsOf(m *objects.Meta) []objects.Tag {
	if m == nil {
		return nil
	}
	return m.Tags
}

func tagValue(tags []objects.Tag, key string) []string {
	for _, t := range tags {
		if t.Key == key {
			return []string{t.Value}
		}
	}
	return nil
}

func tagKeys(tags []objects.Tag) (keys []string) {
	for _, t := range tags {
		keys = append(keys, t.Key)
	}
	return keys
}

// RequestKeys returns the condition keys that requests to all services have, such as aws:SourceIp.
func (a *Authorizer) RequestKeys(req *edge.Request) policy.Context {
	return requestKeys{a, req, a.cfg.Now()}
}

type requestKeys struct {
	a   *Authorizer
	req *edge.Request
	now time.Time
}

// Values implements policy.Context.
func (k requestKeys) Values(key string) []string {
	switch key {
	case "aws:sourceip":
		return optional(k.req.RemoteIP.Unmap().WithZone("").String(), k.req.RemoteIP.IsValid())
	case "aws:securetransport":
		return single(strconv.FormatBool(k.req.TLS))
	case "aws:currenttime":
		return single(k.now.UTC().Format(time.RFC3339))
	case "aws:epochtime":
		return single(strconv.FormatInt(k.now.Unix(), 10))
	case "aws:referer":
		return optional(k.req.Header.Lookup("referer"))
	case "aws:useragent":
		return optional(k.req.Header.Lookup("user-agent"))
	case "aws:requestedregion":
		return single(k.a.cfg.Region)
	case "aws:viaawsservice":
		return single("false")
	}
	return nil
}
