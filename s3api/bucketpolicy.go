package s3api

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"strings"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/policy"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
	"catena/s3api/stage"
)

// maxBucketPolicy is the maximum size of a bucket's policy, as at Amazon. With white space it may have maxPolicyText.
const maxBucketPolicy, maxPolicyText = 20 << 10, 128 << 10

func showPolicy(b *access.Bucket) *edge.Response {
	if b.Policy == "" {
		return nil
	}
	return (&edge.Response{Body: []byte(b.Policy)}).Set("Content-Type", "application/json")
}

func (a *API) putBucketPolicy(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	body, err := decodeBody(ctx, a.docs, req, readPolicy)
	if err != nil {
		return nil, err
	}
	var text string
	var p *policy.Policy
	err = stage.Turn(a.docs.turns.Turn).Do(ctx, func() (err error) {
		text, p, err = parseBucketPolicy(body, req.Bucket)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := a.authorizer.CheckPrincipals(ctx, p, iam.AccountID(req.Principal.ID)); err != nil {
		return nil, err
	}
	return a.editAccess(ctx, req, 204, func(s *access.Settings) error {
		if s.Blocks().BlockPublicPolicy && p.IsPublic() {
			return s3err.NewMessage(s3err.AccessDenied, "Public policies are blocked by the BlockPublicPolicy setting of this bucket.")
		}
		s.Policy = text
		return nil
	})
}

func errLargePolicy() error {
	return s3err.NewMessage(s3err.MalformedPolicy, "The policy is larger than 20 KiB.")
}

func readPolicy(r io.Reader) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r, maxPolicyText+1))
	if len(body) > maxPolicyText {
		return nil, errLargePolicy()
	}
	return body, err
}

// parseBucketPolicy returns a policy and the text to store. That keeps its white space unless it would be too large.
func parseBucketPolicy(body []byte, bucket string) (text string, p *policy.Policy, err error) {
	if len(fitPolicy(strings.TrimPrefix(string(body), "\ufeff"))) > maxBucketPolicy {
		return "", nil, errLargePolicy()
	}
	if text, p, err = policy.Accept(string(body), policy.BucketPolicy, bucket); err != nil {
		return "", nil, s3err.NewMessage(s3err.MalformedPolicy, err.Error())
	}
	return fitPolicy(text), p, nil
}

// fitPolicy removes the white space from a policy that is too large with it.
func fitPolicy(text string) string {
	var compact bytes.Buffer
	if len(text) > maxBucketPolicy && json.Compact(&compact, []byte(text)) == nil {
		return compact.String()
	}
	return text
}

func (a *API) showPolicyStatus(b *access.Bucket) *edge.Response {
	return a.docs.encode(s3xml.PolicyStatus{IsPublic: b.IsPublic()})
}

func (a *API) showPublicAccessBlock(b *access.Bucket) *edge.Response {
	if b.Block == nil {
		return nil
	}
	return a.docs.encode(b.Block)
}

func (a *API) putPublicAccessBlock(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	block, err := decodeBody(ctx, a.docs, req, s3xml.DecodePublicAccessBlock)
	if err != nil {
		return nil, err
	}
	return a.editAccess(ctx, req, 200, func(s *access.Settings) error {
		s.Block = block
		return nil
	})
}
