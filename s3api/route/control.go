package route

import (
	"strings"

	"catena/s3api/s3err"
)

// controlPrefix starts the paths of the S3 Control API. It is also a valid bucket name, so only a request with the header
// x-amz-account-id is taken for S3 Control.
const controlPrefix = "/v20180820/"

// IsControl reports whether the operation belongs to the S3 Control API.
func (op Operation) IsControl() bool {
	return op == ListTagsForResource || op == TagResource || op == UntagResource
}

// parseControl parses a request of the S3 Control API. It ignores the host name, because SDKs put the account id where a
// bucket would be.
func (r *Request) parseControl() (err error) {
	var ok bool
	if r.Path, ok = unescape(r.RawPath, false); !ok || !cleanText(r.Path) {
		return invalidURI(r.RawPath, badEncoding)
	}
	arn, ok := strings.CutPrefix(r.Path, controlPrefix+"tags/")
	if !ok {
		return s3err.NewMessage(s3err.NotImplemented, "Of the S3 Control API, only the tags of buckets are implemented.")
	}
	if r.Bucket, ok = bucketOfARN(arn); !ok {
		return s3err.InvalidArg("resourceArn", printable(arn), "The resource must be a bucket: arn:aws:s3:::BUCKET")
	}
	if r.Op = (methods{"GET": ListTagsForResource, "POST": TagResource, "DELETE": UntagResource})[r.Method]; r.Op == None {
		return r.notAllowed()
	}
	r.Query, err = parseQuery(r.RawQuery)
	return err
}

// bucketOfARN returns the bucket in arn:PARTITION:s3:::BUCKET.
func bucketOfARN(arn string) (bucket string, ok bool) {
	rest, isARN := strings.CutPrefix(arn, "arn:")
	_, rest, _ = strings.Cut(rest, ":")
	bucket, isBucket := strings.CutPrefix(rest, "s3:::")
	return bucket, isARN && isBucket && bucketNameOK(bucket)
}

// ARN returns the ARN of an object, or that of the bucket if key is empty.
func ARN(bucket, key string) string {
	if key == "" {
		return "arn:aws:s3:::" + bucket
	}
	return "arn:aws:s3:::" + bucket + "/" + key
}
