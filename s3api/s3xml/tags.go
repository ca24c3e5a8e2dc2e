package s3xml

import (
	"io"
	"net/url"
	"strings"

	"catena/s3api/s3err"
)

// controlNamespace is the default namespace of the documents of the S3 Control API.
const controlNamespace = "http://awss3control.amazonaws.com/doc/2018-08-20/"

// MaxTags is the maximum number of tags in a document or on a bucket.
const MaxTags = 50

// Tag is a Tag element. Decoders do not check its characters or its length.
type Tag struct{ Key, Value string }

// Tagging is the response to GetObjectTagging and GetBucketTagging.
type Tagging []Tag

// ResourceTags is the response to ListTagsForResource.
type ResourceTags []Tag

// DecodeTagging decodes the body of PutObjectTagging and PutBucketTagging. Errors are those of DecodeDelete, and InvalidTag for
// more than MaxTags tags.
func DecodeTagging(r io.Reader) (tags []Tag, err error) {
	err = document(r, "Tagging", group(optional("TagSet", tagList(&tags)))) // minio-py omits an empty set
	return tags, err
}

// DecodeTagResource decodes the body of TagResource. Errors are those of DecodeTagging.
func DecodeTagResource(r io.Reader) (tags []Tag, err error) {
	err = document(r, "TagResourceRequest", group(required("Tags", tagList(&tags))))
	return tags, err
}

func tagList(dst *[]Tag) reader {
	return group(list("Tag", 0, unlimited, dst, func(t *Tag) reader {
		return tag(&t.Key, &t.Value).then(func() error {
			if len(*dst) > MaxTags {
				return s3err.NewMessage(s3err.InvalidTag, "There are more than 50 tags.")
			}
			return nil
		})
	}))
}

// tag reads a Tag element. Some SDKs omit an empty value.
func tag(key, value *string) reader {
	return group(required("Key", verbatim(key)), optional("Value", verbatim(value)))
}

// AppendXML appends the Tagging document.
func (x Tagging) AppendXML(dst []byte) []byte {
	d := begin(dst, "Tagging")
	d.tags("TagSet", x)
	return d.end("Tagging")
}

// AppendXML appends the ListTagsForResourceResult document.
func (x ResourceTags) AppendXML(dst []byte) []byte {
	const root = "ListTagsForResourceResult"
	d := doc{append(dst, declaration+`<`+root+` xmlns="`+controlNamespace+`">`...)}
	d.tags("Tags", x)
	return d.end(root)
}

func (d *doc) tags(list string, tags []Tag) {
	d.open(list)
	for _, t := range tags {
		d.open("Tag")
		d.text("Key", t.Key)
		d.text("Value", t.Value)
		d.close("Tag")
	}
	d.close(list)
}

// AppendControlError is like AppendError for the S3 Control API. Its SDKs look for the error inside an ErrorResponse.
func AppendControlError(dst []byte, e *s3err.Error, resource, requestID string) []byte {
	d := doc{append(dst, declaration...)}
	d.open("ErrorResponse")
	d.error(e, resource, requestID)
	d.text("RequestId", requestID)
	return d.end("ErrorResponse")
}

// ParseTagQuery parses tags that are encoded like a URL query. A tag without '=' has an empty value.
func ParseTagQuery(text string) (tags []Tag, ok bool) {
	for pair := range strings.SplitSeq(text, "&") {
		if pair == "" {
			continue
		}
		rawKey, rawValue, _ := strings.Cut(pair, "=")
		key, keyErr := url.QueryUnescape(rawKey)
		value, valueErr := url.QueryUnescape(rawValue)
		if keyErr != nil || valueErr != nil {
			return nil, false
		}
		tags = append(tags, Tag{Key: key, Value: value})
	}
	return tags, true
}
