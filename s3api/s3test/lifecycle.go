package s3test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func lifecycleCall(bucket, rules string) call {
	return call{method: "PUT", bucket: bucket, query: "lifecycle", body: []byte("<LifecycleConfiguration>" + rules + "</LifecycleConfiguration>")}
}

func testLifecycleRules(t *testing.T, s *suite) {
	b := s.bucket(t)
	get, remove := call{method: "GET", bucket: b, query: "lifecycle"}, call{method: "DELETE", bucket: b, query: "lifecycle"}
	require.Equal(t, 204, s.ok(t, remove).status)
	const minimum = "x-amz-transition-default-minimum-object-size"
	const rules = `<Rule><ID>a</ID><Prefix></Prefix><Status>Disabled</Status><Expiration><Date>2099-01-01T00:00:00.000Z</Date></Expiration></Rule>` +
		`<Rule><ID>b</ID><Filter></Filter><Status>Enabled</Status><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>` +
		`<AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>` +
		`<Rule><ID>c</ID><Filter><And><Prefix> a&amp;</Prefix><Tag><Key>k</Key><Value></Value></Tag><Tag><Key>l</Key><Value>v</Value></Tag>` +
		`<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan><ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter><Status>Enabled</Status>` +
		`<Expiration><Days>3</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays>` +
		`<NewerNoncurrentVersions>5</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>` +
		`<Rule><ID>no filter, no age</ID><Status>Enabled</Status>` +
		`<NoncurrentVersionExpiration><NewerNoncurrentVersions>300</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>`
	put := lifecycleCall(b, rules)
	put.header = h(minimum, "varies_by_storage_class")
	s.ok(t, put)
	for rule, code := range invalidRules() {
		status := 400
		if code == "NotImplemented" {
			status = 501
		}
		s.fails(t, lifecycleCall(b, "<Rule>"+rule+"</Rule>"), status, code)
	}
	s.fails(t, lifecycleCall(b, ""), 400, "MalformedXML")
	s.fails(t, lifecycleCall(b, rules+rules), 400, "InvalidArgument")
	got := s.ok(t, get)
	require.Contains(t, got.text(), `">`+rules+"</LifecycleConfiguration>")
	require.Equal(t, "varies_by_storage_class", got.header.Get(minimum))

	const anonymous = "<Rule><Filter/><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>"
	s.fails(t, lifecycleCall(b, strings.Repeat(anonymous, 1001)), 400, "MalformedXML")
	s.ok(t, lifecycleCall(b, strings.Repeat(anonymous, 1000)))
	require.Equal(t, 1000, strings.Count(s.ok(t, get).text(), "<ID>"))
	s.ok(t, remove)
	s.fails(t, get, 404, "NoSuchLifecycleConfiguration")
	for _, c := range []call{get, put, remove} {
		c.bucket = s.name()
		s.fails(t, c, 404, "NoSuchBucket")
	}
}

// invalidRules returns the contents of rules with the error code of each.
func invalidRules() map[string]string {
	const all, days = "<Filter/><Status>Enabled</Status>", "<Expiration><Days>1</Days></Expiration>"
	const abort = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"
	return map[string]string{
		"<Prefix>a</Prefix><Filter><And/></Filter><Status>Enabled</Status>" + days: "MalformedXML",
		"<Filter/><Status>enabled</Status>" + days:                                 "MalformedXML",
		"<Filter><Suffix>a</Suffix></Filter><Status>Enabled</Status>" + days:       "MalformedXML",
		"<Filter><Tag/></Filter><Status>Enabled</Status>" + days:                   "MalformedXML",
		all + days + days: "MalformedXML",
		all + "<Expiration><Days>x</Days></Expiration>":                                          "MalformedXML",
		all + "<NoncurrentVersionExpiration/>":                                                   "MalformedXML",
		all + "<Expiration><Days>0</Days></Expiration>":                                          "InvalidArgument",
		all + "<Expiration><Date>2099-01-01T00:00:00+01:00</Date></Expiration>":                  "InvalidArgument",
		all + days + "<Transition><Date>2099-01-01T00:00:01Z</Date></Transition>":                "InvalidArgument",
		all + days + "<ID>" + strings.Repeat("a", 256) + "</ID>":                                 "InvalidArgument",
		all + "<Transition><Days>1</Days></Transition>":                                          "MalformedXML",
		all + "<Transition><Days>-1</Days><StorageClass>STANDARD_IA</StorageClass></Transition>": "InvalidArgument",
		all: "InvalidRequest",
		"<Filter><Tag><Key>k</Key></Tag></Filter><Status>Enabled</Status>" + abort:                     "InvalidRequest",
		all + days + "<Transition><Days>1</Days><StorageClass>STANDARD_IA</StorageClass></Transition>": "InvalidArgument",
		all + days + "<Transition><StorageClass>GLACIER</StorageClass></Transition>":                   "NotImplemented",
	}
}

func testExpirationHeader(t *testing.T, s *suite) {
	const name = "x-amz-expiration"
	b := s.bucket(t)
	require.Empty(t, s.put(t, b, "tmp/a", "body").header.Get(name))
	s.ok(t, lifecycleCall(b,
		"<Rule><ID>days</ID><Prefix>tmp/</Prefix><Status>Enabled</Status><Expiration><Days>30</Days></Expiration></Rule>"+
			"<Rule><ID>the date</ID><Filter><Tag><Key>k</Key><Value>v</Value></Tag><ObjectSizeGreaterThan>3</ObjectSizeGreaterThan></Filter>"+
			"<Status>Enabled</Status><Expiration><Date>2999-01-01T00:00:00Z</Date></Expiration></Rule>"))
	head := s.head(t, b, "tmp/a")
	modified, err := http.ParseTime(head.header.Get("Last-Modified"))
	require.NoError(t, err)
	date := modified.Truncate(24*time.Hour).AddDate(0, 0, 31).Format(http.TimeFormat)
	require.Equal(t, `expiry-date="`+date+`", rule-id="days"`, head.header.Get(name))
	require.Empty(t, s.ok(t, call{method: "GET", bucket: b, key: "tmp/a", query: "versionId=null"}).header.Get(name))
	require.Empty(t, s.put(t, b, "small", "abc", "x-amz-tagging", "k=v").header.Get(name))
	require.Empty(t, s.put(t, b, "untagged", "body").header.Get(name))

	created := s.ok(t, call{method: "POST", bucket: b, key: "parts", query: "uploads", header: h("x-amz-tagging", "k=v")})
	upload := "uploadId=" + escape(parse[struct {
		ID string `xml:"UploadId"`
	}](t, created).ID)
	etag := s.ok(t, call{method: "PUT", bucket: b, key: "parts", query: "partNumber=1&" + upload, body: []byte("body")}).etag()
	parts := "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag + "</ETag></Part></CompleteMultipartUpload>"
	for i, a := range []answer{
		s.put(t, b, "k", "body", "x-amz-tagging", "k=v"), s.get(t, b, "k"), s.head(t, b, "k"),
		s.ok(t, call{method: "PUT", bucket: b, key: "copy", header: h("x-amz-copy-source", b+"/k")}),
		s.ok(t, call{method: "POST", bucket: b, key: "parts", query: upload, body: []byte(parts)}),
	} {
		require.Equal(t, `expiry-date="Tue, 01 Jan 2999 00:00:00 GMT", rule-id="the%20date"`, a.header.Get(name), "request %d", i)
	}
	s.ok(t, call{method: "DELETE", bucket: b, query: "lifecycle"})
	require.Empty(t, s.head(t, b, "k").header.Get(name))
}
