package access_test

import (
	"bytes"
	"cmp"
	"fmt"
	"mime/multipart"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/s3api/route"
)

// entry has the right that an operation needs by Amazon's documentation, the answer to a caller who has it, and a valid body.
type entry struct{ action, answer, body string }

// entries must have every operation that the router supports.
var entries = map[route.Operation]entry{
	route.QueryAPI:         {"iam:ListUsers", "200", "Action=ListUsers"},
	route.OptionsPreflight: {"", "403 AccessForbidden", ""},

	route.ListBuckets:          {"s3:ListAllMyBuckets", "200", ""},
	route.CreateBucket:         {"s3:CreateBucket", "200", ""},
	route.HeadBucket:           {"s3:ListBucket", "200", ""},
	route.DeleteBucket:         {"s3:DeleteBucket", "409 BucketNotEmpty", ""},
	route.ListObjects:          {"s3:ListBucket", "200", ""},
	route.ListObjectsV2:        {"s3:ListBucket", "200", ""},
	route.ListObjectVersions:   {"s3:ListBucketVersions", "200", ""},
	route.ListMultipartUploads: {"s3:ListBucketMultipartUploads", "200", ""},

	// The live stream is not a part of the API. Its absence shows only after authorization.
	route.ListenBucketNotification: {"s3:ListenBucketNotification", "501 NotImplemented", ""},
	route.ListenNotification:       {"s3:ListenNotification", "501 NotImplemented", ""},

	route.PutObject:               {"s3:PutObject", "200", "x"},
	route.PostObject:              {"s3:PutObject", "204", ""},
	route.CopyObject:              {"s3:PutObject", "200", ""},
	route.GetObject:               {"s3:GetObject", "200", ""},
	route.HeadObject:              {"s3:GetObject", "200", ""},
	route.GetObjectAttributes:     {"s3:GetObject", "200", ""},
	route.DeleteObject:            {"s3:DeleteObject", "204", ""},
	route.DeleteObjects:           {"s3:DeleteObject", "200", deletion("key")},
	route.CreateMultipartUpload:   {"s3:PutObject", "200", ""},
	route.UploadPart:              {"s3:PutObject", "200", "x"},
	route.UploadPartCopy:          {"s3:PutObject", "200", ""},
	route.CompleteMultipartUpload: {"s3:PutObject", "200", completion},
	route.AbortMultipartUpload:    {"s3:AbortMultipartUpload", "204", ""},
	route.ListParts:               {"s3:ListMultipartUploadParts", "200", ""},
	route.GetObjectTagging:        {"s3:GetObjectTagging", "200", ""},
	route.PutObjectTagging:        {"s3:PutObjectTagging", "200", tagging("a", "b")},
	route.DeleteObjectTagging:     {"s3:DeleteObjectTagging", "204", ""},
	route.GetObjectRetention:      {"s3:GetObjectRetention", "404 NoSuchObjectLockConfiguration", ""},
	route.PutObjectRetention:      {"s3:PutObjectRetention", "200", retention("GOVERNANCE")},
	route.GetObjectLegalHold:      {"s3:GetObjectLegalHold", "404 NoSuchObjectLockConfiguration", ""},
	route.PutObjectLegalHold:      {"s3:PutObjectLegalHold", "200", "<LegalHold><Status>ON</Status></LegalHold>"},
	route.GetObjectAcl:            {"s3:GetObjectAcl", "200", ""},
	route.PutObjectAcl:            {"s3:PutObjectAcl", "200", "<AccessControlPolicy/>"},

	route.GetBucketAcl:                  {"s3:GetBucketAcl", "200", ""},
	route.PutBucketAcl:                  {"s3:PutBucketAcl", "200", "<AccessControlPolicy/>"},
	route.GetBucketPolicy:               {"s3:GetBucketPolicy", "404 NoSuchBucketPolicy", ""},
	route.PutBucketPolicy:               {"s3:PutBucketPolicy", "204", document(allow("GetObject", "the-bucket/*", everybody))},
	route.DeleteBucketPolicy:            {"s3:DeleteBucketPolicy", "204", ""},
	route.GetBucketPolicyStatus:         {"s3:GetBucketPolicyStatus", "200", ""},
	route.GetBucketOwnershipControls:    {"s3:GetBucketOwnershipControls", "200", ""},
	route.PutBucketOwnershipControls:    {"s3:PutBucketOwnershipControls", "200", ownership("BucketOwnerEnforced")},
	route.DeleteBucketOwnershipControls: {"s3:PutBucketOwnershipControls", "204", ""},
	route.GetPublicAccessBlock:          {"s3:GetBucketPublicAccessBlock", "404 NoSuchPublicAccessBlockConfiguration", ""},
	route.PutPublicAccessBlock:          {"s3:PutBucketPublicAccessBlock", "200", block("BlockPublicAcls")},
	route.DeletePublicAccessBlock:       {"s3:PutBucketPublicAccessBlock", "204", ""},

	route.GetBucketLocation:          {"s3:GetBucketLocation", "200", ""},
	route.GetBucketVersioning:        {"s3:GetBucketVersioning", "200", ""},
	route.PutBucketVersioning:        {"s3:PutBucketVersioning", "200", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"},
	route.GetBucketTagging:           {"s3:GetBucketTagging", "404 NoSuchTagSet", ""},
	route.PutBucketTagging:           {"s3:PutBucketTagging", "204", tagging("a", "b")},
	route.DeleteBucketTagging:        {"s3:PutBucketTagging", "204", ""},
	route.ListTagsForResource:        {"s3:ListTagsForResource", "200", ""},
	route.TagResource:                {"s3:TagResource", "204", "<TagResourceRequest><Tags/></TagResourceRequest>"},
	route.UntagResource:              {"s3:UntagResource", "204", ""},
	route.GetObjectLockConfiguration: {"s3:GetBucketObjectLockConfiguration", "200", ""},
	route.PutObjectLockConfiguration: {"s3:PutBucketObjectLockConfiguration", "200",
		"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"},
	route.GetBucketLifecycleConfiguration: {"s3:GetLifecycleConfiguration", "404 NoSuchLifecycleConfiguration", ""},
	route.PutBucketLifecycleConfiguration: {"s3:PutLifecycleConfiguration", "200",
		"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"},
	route.DeleteBucketLifecycle: {"s3:PutLifecycleConfiguration", "204", ""},
	route.GetBucketCors:         {"s3:GetBucketCORS", "404 NoSuchCORSConfiguration", ""},
	route.PutBucketCors: {"s3:PutBucketCORS", "200",
		"<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"},
	route.PutBucketWebsite: {"s3:PutBucketWebsite", "200",
		"<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>"},
	route.DeleteBucketWebsite: {"s3:DeleteBucketWebsite", "204", ""},
	route.DeleteBucketCors:    {"s3:PutBucketCORS", "204", ""},

	route.GetBucketEncryption:                {"s3:GetEncryptionConfiguration", "404 ServerSideEncryptionConfigurationNotFoundError", ""},
	route.PutBucketEncryption:                {"s3:PutEncryptionConfiguration", "200", defaultEncryption("AES256", "")},
	route.DeleteBucketEncryption:             {"s3:PutEncryptionConfiguration", "204", ""},
	route.GetBucketReplication:               {"s3:GetReplicationConfiguration", "404 ReplicationConfigurationNotFoundError", ""},
	route.DeleteBucketReplication:            {"s3:PutReplicationConfiguration", "200", ""},
	route.GetBucketWebsite:                   {"s3:GetBucketWebsite", "404 NoSuchWebsiteConfiguration", ""},
	route.GetBucketLogging:                   {"s3:GetBucketLogging", "200", ""},
	route.GetBucketNotificationConfiguration: {"s3:GetBucketNotification", "200", ""},
	route.PutBucketNotificationConfiguration: {"s3:PutBucketNotification", "200", "<NotificationConfiguration/>"},
	route.GetBucketAccelerateConfiguration:   {"s3:GetAccelerateConfiguration", "200", ""},
	route.GetBucketRequestPayment:            {"s3:GetBucketRequestPayment", "200", ""},

	// The API alone has no targets, which shows only after authorization.
	route.PutBucketReplication: {"s3:PutReplicationConfiguration", "400 InvalidArgument",
		"<ReplicationConfiguration><Rule><Status>Enabled</Status><Destination><Bucket>arn</Bucket></Destination></Rule></ReplicationConfiguration>"},
}

// exceptions has the answers that differ from the usual one for a kind of caller.
var exceptions = map[route.Operation]map[string]string{
	route.ListBuckets:        {"other account": "200"},
	route.ListenNotification: {"other account": "501 NotImplemented"},
	route.CreateBucket:       {"other account": "409 BucketAlreadyExists"},
	route.DeleteObjects:      {"other account": "200 AccessDenied", "user without rights": "200 AccessDenied"},
	route.QueryAPI: {
		"unknown key": "403 InvalidClientTokenId", "revoked key": "403 InvalidClientTokenId",
		"expired session": "403 ExpiredToken", "other account": "200",
	},
}

// sample is a request that the router maps to an operation.
type sample struct {
	line   string
	header []string
}

// samples asks the router which operation each combination of method, path, subresource and header is.
func samples() map[route.Operation]sample {
	found := map[route.Operation]sample{
		route.QueryAPI:            {"POST /", []string{"content-type", "application/x-www-form-urlencoded"}},
		route.OptionsPreflight:    {"OPTIONS /the-bucket/key", []string{"origin", "http://a.example", "access-control-request-method", "GET"}},
		route.GetObjectAttributes: {"GET /the-bucket/key?attributes", []string{"x-amz-object-attributes", "ETag"}},
	}
	targets := []string{"/", "/the-bucket", "/the-bucket?list-type=2", "/the-bucket/key", "/the-bucket/key?uploadId=UPLOAD", "/the-bucket/key?partNumber=1&uploadId=UPLOAD"}
	targets = append(targets, "/?events=s3%3AObjectCreated%3APut", "/the-bucket?events=s3%3AObjectCreated%3APut")
	for _, name := range route.Subresources() {
		targets = append(targets, "/the-bucket?"+name, "/the-bucket?id=1&"+name, "/the-bucket/key?"+name)
	}
	for _, header := range [][]string{nil, {"x-amz-copy-source", "public/key"}, {"x-amz-account-id", firstAccount}} {
		for _, target := range append(targets, "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Athe-bucket?tagKeys=a") {
			for _, method := range []string{"GET", "HEAD", "PUT", "POST", "DELETE"} {
				r, err := route.Parse(route.Input{
					Method: method, Target: target, Form: true, CopySource: slices.Contains(header, "public/key"), Account: slices.Contains(header, firstAccount),
				})
				if err == nil && found[r.Op].line == "" {
					found[r.Op] = sample{method + " " + target, header}
				}
			}
		}
	}
	return found
}

// column is a kind of caller.
type column struct {
	name string
	caller
	// refusal is its usual answer, or empty if it is allowed.
	refusal string
}

func columns(w *world) []column {
	revoked := w.root.user("revoked", allow("*", "*"))
	revoked.want("200", "GET /", "")
	w.root.iam("UpdateAccessKey", "UserName", "revoked", "AccessKeyId", revoked.key, "Status", "Inactive")
	expired := w.credentials(w.root.iam("GetSessionToken", "DurationSeconds", "900"))
	expired.want("200", "GET /", "")
	w.advance(901 * time.Second)
	other, _ := w.account("other")
	return []column{
		{"anonymous", w.anonymous, denied},
		{"unknown key", caller{w: w, key: "UNKNOWN", secret: "secret"}, "403 InvalidAccessKeyId"},
		{"wrong signature", caller{w: w, key: w.root.key, secret: "wrong"}, "403 SignatureDoesNotMatch"},
		{"revoked key", revoked, "403 InvalidAccessKeyId"},
		{"expired session", expired, "400 ExpiredToken"},
		{"user without rights", w.root.user("without"), denied},
		{"other account", other, denied},
		{"user with rights", w.root.user("with"), ""},
		{"root", w.root, ""},
	}
}

func (c *column) expected(op route.Operation) string {
	switch {
	case op == route.OptionsPreflight: // credentials do not count
		return entries[op].answer
	case op.Support() == route.Unimplemented && (c.refusal == "" || c.refusal == denied):
		return "501 NotImplemented"
	case op == route.HeadBucket || op == route.HeadObject:
		return cmp.Or(c.refusal, entries[op].answer)[:3]
	}
	return cmp.Or(exceptions[op][c.name], c.refusal, entries[op].answer)
}

// TestMatrix sends every route as every kind of caller, signed in the header and presigned. The user with rights has only the
// action of the entry, and the user without has all others.
func TestMatrix(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /public", "")
	w.root.want("200", "PUT /public/key", "x")
	w.root.want("204", "PUT /public?policy", document(allow("GetObject", "public/*", everybody)))
	requests, callers, cells := samples(), columns(w), 0
	names := w.newBucket("bucket")
	for _, op := range route.Operations() {
		e, ok := entries[op]
		require.Equal(t, op.Support() != route.Unimplemented, ok, "entries must have %s exactly if it is supported", op)
		require.Contains(t, requests, op, "samples finds no request for %s", op)
		if e.action != "" {
			w.root.setRights("with", `{"Effect":"Allow","Resource":"*","Action":"`+e.action+`"}`)
			w.root.setRights("without", `{"Effect":"Allow","Resource":"*","NotAction":"`+e.action+`"}`)
		}
		for _, c := range callers {
			for _, c.presigns = range []bool{false, true} {
				got := c.try(op, requests[op], names)
				assert.Equal(t, c.expected(op), got.String(), "%s as %s, presigned %v: %s", op, c.name, c.presigns, got.body)
				if cells++; got.StatusCode < 300 && got.Request.Method != "GET" {
					names = w.newBucket(fmt.Sprint("bucket-", cells))
				}
			}
		}
	}
	t.Logf("%d routes, %d kinds of caller, %d requests", len(route.Operations()), len(callers), cells)
}

// MinIO CVE-2024-36107, and its relatives for all routes.
func TestARefusalDoesNotTellWhatExists(t *testing.T) {
	w, requests := newWorld(t), samples()
	callers := []caller{w.anonymous, w.root.user("user", allow("*", "elsewhere*"))}
	refusals := func() (all []string) {
		for _, op := range route.Operations() {
			for _, header := range [][]string{nil, {"if-modified-since", "Fri, 01 Jan 2100 00:00:00 GMT"}, {"if-match", "x"}, {"x-amz-expected-bucket-owner", "1"}} {
				for _, c := range callers {
					s := sample{requests[op].line, append(header, requests[op].header...)}
					all = append(all, op.String()+c.try(op, s, strings.NewReplacer()).content())
				}
			}
		}
		return all
	}
	before := refusals()
	w.newBucket("the-bucket")
	w.root.want("204", "PUT /the-bucket?policy", document(allow("*", "the-bucket/other", everybody)))
	for i, after := range refusals() {
		require.Equal(t, before[i], after)
	}
}

// newBucket creates a bucket with ACLs, object lock, an object and an upload. It returns the names for a sample.
func (w *world) newBucket(name string) *strings.Replacer {
	w.root.want("200", "PUT /"+name, "", "x-amz-bucket-object-lock-enabled", "true", "x-amz-object-ownership", "ObjectWriter")
	w.root.want("200", "PUT /"+name+"/key", "x")
	upload := w.root.want("200", "POST /"+name+"/key?uploads", "").element("UploadId")
	w.root.want("200", "PUT /"+name+"/key?partNumber=1&uploadId="+upload, "x")
	return strings.NewReplacer("the-bucket", name, "UPLOAD", upload)
}

func (c caller) try(op route.Operation, s sample, names *strings.Replacer) answer {
	if op == route.PostObject {
		return c.post(names.Replace("the-bucket"))
	}
	return c.w.send(c.request(names.Replace(s.line), names.Replace(entries[op].body), s.header...))
}

// post uploads a file with a form.
func (c caller) post(bucket string) answer { return c.w.postForm(bucket, c.formFields(bucket)) }

func (w *world) postForm(bucket string, fields map[string]string) answer {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range fields {
		form.WriteField(name, value)
	}
	file, _ := form.CreateFormFile("file", "name")
	file.Write([]byte("x"))
	form.Close()
	return w.send(w.anonymous.request("POST /"+bucket, body.String(), "content-type", form.FormDataContentType()))
}

func (c caller) formFields(bucket string) map[string]string {
	if c.key == "" {
		return map[string]string{"key": "key"}
	}
	client, err := minio.New("localhost", &minio.Options{Creds: credentials.NewStaticV4(c.key, c.secret, c.token), Region: "us-east-1"})
	require.NoError(c.w.t, err)
	p := minio.NewPostPolicy()
	require.NoError(c.w.t, cmp.Or(p.SetBucket(bucket), p.SetKey("key"), p.SetExpires(time.Now().Add(time.Hour))))
	_, fields, err := client.PresignedPostPolicy(c.w.t.Context(), p)
	require.NoError(c.w.t, err)
	return fields
}
