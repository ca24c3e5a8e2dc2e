package s3api

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// Amazon's limits for tags. Lengths are in UTF-16 code units.
const (
	maxObjectTags = 10
	maxBucketTags = s3xml.MaxTags
	maxTagKey     = 128
	maxTagValue   = 256
)

// checkTags validates at most limit tags and returns them sorted by key.
func checkTags(sent []s3xml.Tag, limit int) ([]objects.Tag, error) {
	if len(sent) > limit {
		return nil, s3err.NewMessage(s3err.InvalidTag, "There are more than "+itoa(int64(limit))+" tags.")
	}
	var tags []objects.Tag
	for _, t := range sent {
		if err := checkTag(t); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(tags, func(other objects.Tag) bool { return other.Key == t.Key }) {
			return nil, s3err.NewMessage(s3err.InvalidTag, "Cannot provide multiple Tags with the same key").With("TagKey", t.Key)
		}
		tags = append(tags, objects.Tag(t))
	}
	slices.SortFunc(tags, func(a, b objects.Tag) int { return strings.Compare(a.Key, b.Key) })
	return tags, nil
}

func checkTag(t s3xml.Tag) error {
	switch {
	case t.Key == "" || !validTagText(t.Key, maxTagKey):
		return s3err.NewMessage(s3err.InvalidTag, "The TagKey you have provided is invalid."+tagSyntaxHint("1 to 128"))
	case strings.HasPrefix(t.Key, "aws:"):
		return s3err.NewMessage(s3err.InvalidTag, "Your TagKey cannot be prefixed with aws:").With("TagKey", t.Key)
	case !validTagText(t.Value, maxTagValue):
		return s3err.NewMessage(s3err.InvalidTag, "The TagValue you have provided is invalid."+tagSyntaxHint("at most 256")).With("TagKey", t.Key)
	}
	return nil
}

func tagSyntaxHint(length string) string {
	return " It must have " + length + " letters, digits, spaces or characters of + - = . _ : / @"
}

// validTagText reports whether s contains only valid tag characters, and at most limit UTF-16 code units.
func validTagText(s string, limit int) bool {
	for _, r := range s { // invalid UTF-8 becomes U+FFFD, which is a symbol
		if limit -= utf16.RuneLen(r); limit < 0 || !unicode.In(r, unicode.L, unicode.N, unicode.Z) && !strings.ContainsRune("+-=._:/@", r) {
			return false
		}
	}
	return true
}

// parseTagHeader parses x-amz-tagging.
func parseTagHeader(req *edge.Request) ([]objects.Tag, error) {
	text := req.Header.Get("x-amz-tagging")
	if text == "" {
		return nil, nil
	}
	tags, ok := s3xml.ParseTagQuery(text)
	keys := map[string]bool{}
	for _, t := range tags {
		keys[t.Key] = true
	}
	if !ok || len(keys) < len(tags) {
		return nil, s3err.InvalidArg("x-amz-tagging", text,
			"The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.")
	}
	return checkTags(tags, maxObjectTags)
}

// setTags adds the tags of an object to the response to a read that asks for them. A client that copies the object would take
// missing tags for none, so the read fails if the caller may not see them.
func setTags(ctx context.Context, r *edge.Response, req *edge.Request, m objects.Meta) error {
	if req.Header.Get("x-amz-tagging-directive") != "ACCESS" || len(m.Tags) == 0 {
		return nil
	}
	if err := permitOf(req).AuthorizeTags(ctx, m); err != nil {
		return backendError(req, err)
	}
	r.Set("x-amz-tagging", tagQuery(m.Tags))
	return nil
}

// tagQuery returns tags in the format of x-amz-tagging.
func tagQuery(tags []objects.Tag) string {
	var query strings.Builder
	for i, t := range tags {
		if i > 0 {
			query.WriteByte('&')
		}
		query.WriteString(url.QueryEscape(t.Key))
		query.WriteByte('=')
		query.WriteString(url.QueryEscape(t.Value))
	}
	return query.String()
}

func (a *API) getObjectTagging(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	info, err := a.head(ctx, req)
	if err != nil {
		return nil, err
	}
	var doc s3xml.Tagging
	for _, t := range info.Meta.Tags {
		doc = append(doc, s3xml.Tag(t))
	}
	return setReadVersion(a.docs.encode(doc), req, &info), nil
}

func (a *API) putObjectTagging(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	sent, err := decodeBody(ctx, a.docs, req, s3xml.DecodeTagging)
	if err != nil {
		return nil, err
	}
	tags, err := checkTags(sent, maxObjectTags)
	if err != nil {
		return nil, err
	}
	if err := permitOf(req).AuthorizeBody(ctx, access.Body{Tags: tags}); err != nil {
		return nil, backendError(req, err)
	}
	return a.setTags(ctx, req, tags, 200)
}

func (a *API) deleteObjectTagging(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	return a.setTags(ctx, req, nil, 204)
}

// setTags replaces the tags of the request's version. Backend.Update reports a delete marker only if the request has its
// version id, so setTags checks for one if the key is missing.
func (a *API) setTags(ctx context.Context, req *edge.Request, tags []objects.Tag, status int) (*edge.Response, error) {
	r, err := a.update(ctx, req, objects.Update{SetTags: true, Tags: tags}, status)
	if s3err.Is(err, s3err.NoSuchKey) {
		var e *objects.Error
		if _, headErr := a.backend.Head(ctx, req.Bucket, req.Key, ""); errors.As(headErr, &e) && e.Marker != nil {
			return nil, backendError(req, e)
		}
	}
	return r, err
}
