package load

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/versions"
	"catena/s3api/objects"
)

const (
	versionHeader = "X-Amz-Version-Id"
	modeHeader    = "X-Amz-Object-Lock-Mode"
	untilHeader   = "X-Amz-Object-Lock-Retain-Until-Date"
	holdHeader    = "X-Amz-Object-Lock-Legal-Hold"
)

// The names of the values of objects.LockMode, objects.LegalHold and objects.Versioning.
var (
	modeNames       = []string{"", "GOVERNANCE", "COMPLIANCE"}
	holdNames       = []string{"", "OFF", "ON"}
	versioningNames = []string{"", "Enabled", "Suspended"}
)

// versionStore implements versions.Store with S3 requests.
type versionStore struct{ g Gateway }

// Versions returns the gateway as a store for package versions.
func (g Gateway) Versions() versions.Store { return versionStore{g} }

// putXML sends a document, with the digest that these operations require.
func (s versionStore) putXML(ctx context.Context, target string, h http.Header, format string, args ...any) error {
	doc := fmt.Appendf(nil, format, args...)
	sum := md5.Sum(doc)
	h.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	_, _, err := s.g.do(ctx, http.MethodPut, target, h, doc)
	return err
}

func versionTarget(bucket, key, id string) string {
	if id == "" {
		return "/" + bucket + "/" + key
	}
	return "/" + bucket + "/" + key + "?versionId=" + url.QueryEscape(id)
}

func bypassHeader(bypass bool) http.Header {
	if !bypass {
		return http.Header{}
	}
	return http.Header{"X-Amz-Bypass-Governance-Retention": {"true"}}
}

// versionOf returns the id in a response. The null version may have none.
func versionOf(h http.Header) string { return cmp.Or(h.Get(versionHeader), objects.NullVersion) }

func (s versionStore) CreateBucket(ctx context.Context, bucket string, withLock bool) error {
	h := http.Header{"X-Amz-Bucket-Object-Lock-Enabled": {strconv.FormatBool(withLock)}}
	if _, _, err := s.g.do(ctx, http.MethodPut, "/"+bucket, h, nil); err != nil && objects.KindOf(err) != objects.KindBucketExists {
		return err
	}
	return s.SetVersioning(ctx, bucket, objects.VersioningEnabled)
}

func (s versionStore) DeleteBucket(ctx context.Context, bucket string) error {
	_, _, err := s.g.do(ctx, http.MethodDelete, "/"+bucket, nil, nil)
	return err
}

func (s versionStore) SetVersioning(ctx context.Context, bucket string, v objects.Versioning) error {
	return s.putXML(ctx, "/"+bucket+"?versioning", http.Header{},
		"<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", versioningNames[v])
}

func (s versionStore) ExpireNoncurrent(ctx context.Context, bucket string) error {
	return s.putXML(ctx, "/"+bucket+"?lifecycle", http.Header{}, "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"+
		"<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")
}

func (s versionStore) Usage(ctx context.Context, bucket string) (objects.Usage, error) {
	res, err := adminapi.OpUsage.Call(ctx, s.g.adminClient(), adminapi.UsageRequest{Buckets: []string{bucket}})
	if err != nil || len(res.Buckets) != 1 || res.Buckets[0].Usage == nil {
		return objects.Usage{}, &objects.Error{Kind: objects.KindUnavailable, Op: "usage", Bucket: bucket, Detail: fmt.Sprint(res), Cause: err}
	}
	return objects.Usage(*res.Buckets[0].Usage), nil
}

func (s versionStore) Put(ctx context.Context, bucket, key string, body []byte, l objects.Lock) (string, error) {
	h := http.Header{}
	if l.Retention.Mode != objects.NoRetention {
		h.Set(modeHeader, modeNames[l.Retention.Mode])
		h.Set(untilHeader, l.Retention.Until.UTC().Format(time.RFC3339))
	}
	if l.Hold != objects.HoldUnset {
		h.Set(holdHeader, holdNames[l.Hold])
	}
	sum := md5.Sum(body)
	h.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	h, _, err := s.g.do(ctx, http.MethodPut, versionTarget(bucket, key, ""), h, body)
	return versionOf(h), err
}

func (s versionStore) Delete(ctx context.Context, d objects.Delete) (string, error) {
	h, _, err := s.g.do(ctx, http.MethodDelete, versionTarget(d.Bucket, d.Key, d.Version), bypassHeader(d.Bypass), nil)
	return versionOf(h), err
}

func (s versionStore) Update(ctx context.Context, u objects.Update) error {
	target, h := versionTarget(u.Bucket, u.Key, u.Version), bypassHeader(u.Bypass)
	switch {
	case u.Retention == nil:
		return s.putXML(ctx, target+"&legal-hold", h, "<LegalHold><Status>%s</Status></LegalHold>", holdNames[u.Hold])
	case u.Retention.Mode == objects.NoRetention:
		return s.putXML(ctx, target+"&retention", h, "<Retention/>")
	}
	return s.putXML(ctx, target+"&retention", h, "<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
		modeNames[u.Retention.Mode], u.Retention.Until.UTC().Format(time.RFC3339))
}

func (s versionStore) Get(ctx context.Context, bucket, key, id string) (versions.Object, error) {
	h, body, err := s.g.do(ctx, http.MethodGet, versionTarget(bucket, key, id), nil, nil)
	if err != nil {
		return versions.Object{}, err
	}
	// A malformed header becomes the zero value, which the checker compares with the lock that was set.
	o := versions.Object{ID: versionOf(h), Body: body}
	o.Lock.Hold = objects.LegalHold(max(0, slices.Index(holdNames, h.Get(holdHeader))))
	o.Lock.Retention.Mode = objects.LockMode(max(0, slices.Index(modeNames, h.Get(modeHeader))))
	o.Lock.Retention.Until, _ = time.Parse(time.RFC3339, h.Get(untilHeader))
	return o, nil
}

func (s versionStore) ListVersions(ctx context.Context, l objects.ListVersions) (objects.VersionPage, error) {
	query := url.Values{"versions": {""}, "prefix": {l.Prefix}, "max-keys": {strconv.Itoa(l.Max)}}
	if l.AfterKey != "" {
		query.Set("key-marker", l.AfterKey)
		query.Set("version-id-marker", l.AfterVersion)
	}
	_, body, err := s.g.do(ctx, http.MethodGet, "/"+l.Bucket+"?"+query.Encode(), nil, nil)
	if err != nil {
		return objects.VersionPage{}, err
	}
	return parseVersionPage(body)
}

func parseVersionPage(body []byte) (objects.VersionPage, error) {
	var doc struct {
		NextKeyMarker string
		NextVersion   string `xml:"NextVersionIdMarker"`
		// Versions and delete markers have different elements, whose order matters.
		Elements []struct {
			XMLName   xml.Name
			Key, ETag string
			ID        string `xml:"VersionId"`
			IsLatest  bool
			Size      int64
		} `xml:",any"`
	}
	err := xml.Unmarshal(body, &doc)
	page := objects.VersionPage{NextKey: doc.NextKeyMarker, NextVersion: doc.NextVersion}
	for _, e := range doc.Elements {
		if name := e.XMLName.Local; name == "Version" || name == "DeleteMarker" {
			page.Versions = append(page.Versions, objects.ListedVersion{
				Listed:    objects.Listed{Key: e.Key, ETag: strings.Trim(e.ETag, `"`), Size: e.Size},
				VersionID: e.ID, IsLatest: e.IsLatest, IsMarker: name == "DeleteMarker",
			})
		}
	}
	return page, err
}
