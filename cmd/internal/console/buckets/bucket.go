package buckets

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/policy"
	"catena/s3api/route"
)

// bucket is a request about a bucket with a valid name.
type bucket struct {
	*web.Request
	Name string
	cfg  *Config
}

func newBucket(r *web.Request, name string) (bucket, error) {
	if route.ValidBucketName(name) != nil {
		return bucket{}, invalid("%.70q is not a bucket name. Use 3 to 63 lower-case letters, digits, dots and hyphens, with a letter or digit at both ends.", name)
	}
	return bucket{Request: r, Name: name}, nil
}

func (cfg *Config) inBucket(handle func(bucket) error) func(*web.Request) error {
	return func(r *web.Request) error {
		b, err := newBucket(r, r.FormValue("bucket"))
		if err != nil {
			return err
		}
		b.cfg = cfg
		return handle(b)
	}
}

func invalid(format string, args ...any) error {
	return web.Errorf(http.StatusBadRequest, format, args...)
}

// May reports whether the user's policies allow an action of S3 on the bucket.
func (b bucket) May(action string) bool { return b.Allows("s3:"+action, b.Name) }

// permits is like May for a request with a key or with conditions.
func (b bucket) permits(s access.Simulation) bool {
	s.Bucket = b.Name
	d, err := b.DecideS3(s)
	return err == nil && d.Effect == policy.Allow
}

func (b bucket) settingsURL() string { return web.URL("bucket", "bucket", b.Name) }

func (b bucket) done(message string) error { return b.Done(b.settingsURL(), message) }

// call sends a request for a subresource, and returns the body and the header of the response.
func (b bucket) call(method, subresource string, header http.Header, body []byte) ([]byte, http.Header, error) {
	if header == nil {
		header = http.Header{}
	}
	if len(body) > 0 {
		sum := md5.Sum(body)
		header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	resp, err := b.Send(b.Context(), "s3", method, strings.TrimSuffix("/"+b.Name+"?"+subresource, "?"), header, body)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	out, err := io.ReadAll(resp.Body)
	return out, resp.Header, err
}

// write stores a setting, or deletes it if the document is empty.
func (b bucket) write(s *bucketsetting.Setting, header http.Header, document []byte) error {
	method, body := s.Request(document)
	_, _, err := b.call(method, s.Query, header, body)
	return err
}

// setting is the outcome of reading one setting. Each can be denied or fail while the others are shown.
type setting[T any] struct {
	Value  T
	IsSet  bool
	Err    error
	header http.Header
	bucket bucket
	row    *bucketsetting.Setting
}

// IsShown reports whether the user may read the setting.
func (s setting[T]) IsShown() bool { return !web.IsDenied(s.Err) }

// MayChange reports whether the setting was read, and the user's policies allow storing it.
func (s setting[T]) MayChange() bool {
	return s.Err == nil && s.bucket.Allows(s.row.PutAction, s.bucket.Name)
}

// The console reads these subresources like settings, although nothing can store them.
var (
	location     = &bucketsetting.Setting{Query: "location", GetAction: "s3:GetBucketLocation"}
	policyStatus = &bucketsetting.Setting{Query: "policyStatus", GetAction: "s3:GetBucketPolicyStatus"}
)

// read returns a setting. It asks first whether the action is allowed, so that looking at a page causes no denials in the audit log.
func read[T any](b bucket, row *bucketsetting.Setting, decode func(io.Reader) (T, error)) setting[T] {
	s := setting[T]{bucket: b, row: row, Err: b.Require(row.GetAction, b.Name)}
	if s.Err != nil {
		return s
	}
	var body []byte
	body, s.header, s.Err = b.call(http.MethodGet, row.Query, nil, nil)
	switch {
	case s.Err == nil:
		s.Value, s.Err = decode(bytes.NewReader(body))
		s.IsSet = s.Err == nil
	case row.NotSet != "" && web.Code(s.Err) == string(row.NotSet):
		s.Err = nil
	}
	return s
}

func decodeXML[T any](r io.Reader) (v T, err error) {
	err = xml.NewDecoder(r).Decode(&v)
	return v, err
}

// ruleID identifies a lifecycle or CORS rule by its content. So a stale page cannot change a rule that it has not shown.
func ruleID(rule any) string {
	text, _ := json.Marshal(rule) // rules have only strings and numbers
	sum := sha256.Sum256(text)
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// findRule returns the position of the rule that the request names.
func findRule[T any](b bucket, rules []T) (int, error) {
	i := slices.IndexFunc(rules, func(rule T) bool { return ruleID(rule) == b.FormValue("rule") })
	if i < 0 {
		return i, web.Errorf(http.StatusConflict, "Somebody has changed or deleted this rule since you opened the page. Nothing was saved. Check the bucket's settings.")
	}
	return i, nil
}

// editRule returns the rules and the one to change, which is new if the request names none.
func editRule[T any](b bucket, rules []T) ([]T, *T, error) {
	if b.FormValue("rule") == "" {
		rules = append(rules, *new(T))
		return rules, &rules[len(rules)-1], nil
	}
	i, err := findRule(b, rules)
	if err != nil {
		return nil, nil, err
	}
	return rules, &rules[i], nil
}

// number returns a field that is a whole number, or nil if it is empty.
func (b bucket) number(field, label string, least int64) (*int64, error) {
	text := strings.TrimSpace(b.FormValue(field))
	if text == "" {
		return nil, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < least {
		return nil, invalid("%s: %.30q is not a whole number from %d to 2 billion.", label, text, least)
	}
	return &n, nil
}

// text returns a field of one line. Browsers drop line breaks from those, so old stays unless the user has changed the field.
func (b bucket) text(field, old string) string {
	if typed := b.FormValue(field); typed != strings.NewReplacer("\r", "", "\n", "", "\x00", "\ufffd").Replace(old) {
		return typed
	}
	return old
}

func orZero[T any](p *T) (v T) {
	if p != nil {
		return *p
	}
	return v
}
