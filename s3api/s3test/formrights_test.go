package s3test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"
)

func TestBucketPolicySeesTheFieldsOfAForm(t *testing.T) {
	s, b := browserSuite(t, nil)
	s.ok(t, call{method: "PUT", bucket: b, query: "policy", body: fmt.Appendf(nil, `{"Version": "2012-10-17", "Statement": {
		"Effect": "Allow", "Principal": "*", "Action": ["s3:PutObject", "s3:PutObjectTagging"], "Resource": "arn:aws:s3:::%s/in/*",
		"Condition": {"StringEquals": {"s3:RequestObjectTag/a": "b", "aws:Referer": "page"}}}}`, b)})
	post := func(fields map[string]string, referer string) int {
		c := formCall(b, fields, "v")
		c.header["Referer"], c.header["x-amz-tagging"] = referer, "a=b"
		return s.send(t, c).status
	}
	const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
	require.Equal(t, 403, post(h("key", "out/k", "tagging", tags), "page"))
	require.Equal(t, 403, post(h("key", "in/k"), "page"), "the header x-amz-tagging does not count")
	require.Equal(t, 403, post(h("key", "in/k", "tagging", tags, "referer", "page"), "other"))
	s.requireEmpty(t, b)
	require.Equal(t, 204, post(h("key", "in/k", "tagging", tags), "page"))
}

func TestFormOfASession(t *testing.T) {
	s, b := browserSuite(t, nil)
	body := []byte(url.Values{"Action": {"GetSessionToken"}}.Encode())
	req := s.request(t, call{method: "POST", body: body, header: h("Content-Type", "application/x-www-form-urlencoded")})
	keys := parse[struct {
		Credentials struct{ AccessKeyId, SecretAccessKey, SessionToken string } `xml:"GetSessionTokenResult>Credentials"`
	}](t, s.do(t, signer.SignV4STS(*req, s.AccessKey, s.SecretKey, s.Region))).Credentials
	session := newSuite(t, Target{Endpoint: s.Endpoint, AccessKey: keys.AccessKeyId, SecretKey: keys.SecretAccessKey})
	s.ok(t, formCall(b, session.signForm(b, h("key", "k", "x-amz-security-token", keys.SessionToken)), "v"))
	s.ok(t, formCall(b, session.signFormV2(b, h("key", "k", "x-amz-security-token", keys.SessionToken)), "v"))
	s.fails(t, formCall(b, session.signForm(b, h("key", "k")), "v"), 403, "InvalidAccessKeyId")
}
