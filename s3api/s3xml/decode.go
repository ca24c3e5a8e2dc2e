package s3xml

import (
	"errors"
	"io"
	"strconv"
	"strings"
	"time"

	"catena/s3api/checksum"
	"catena/s3api/s3err"
)

// DecodeDelete decodes the body of DeleteObjects, with 1 to 1000 objects and no empty keys.
// Errors are *s3err.Error: MalformedXML, MissingRequestBodyError, or an error of r. If r is a
// request body, call Finish before using the result.
func DecodeDelete(r io.Reader) (*Delete, error) {
	x := &Delete{}
	err := document(r, "Delete", group(list("Object", 1, MaxDeleteKeys, &x.Objects, deleteObject), optional("Quiet", boolean(&x.Quiet))))
	if err != nil {
		return nil, err
	}
	return x, nil
}

// deleteObject refuses empty conditions, because the delete would be unconditional.
func deleteObject(o *DeleteObject) reader {
	return group(
		required("Key", verbatim(&o.Key).then(func() error { return notEmpty(o.Key) })),
		optional("VersionId", trimmed(&o.VersionID)),
		optional("ETag", trimmed(&o.ETag).then(func() error { return notEmpty(unquote(o.ETag)) })),
		optional("Size", allocated(&o.Size, integer64)),
		optional("LastModifiedTime", allocated(&o.LastModified, func(t *time.Time) reader {
			return value(func(text string) (err error) {
				*t, err = parseTime(text)
				return err
			})
		})),
	)
}

func notEmpty(text string) error {
	if text == "" {
		return errors.New("the element must not be empty")
	}
	return nil
}

// unquote removes all quotes around an ETag. Some clients add a pair to those that they have received.
func unquote(etag string) string { return strings.Trim(etag, `"`) }

// DecodeCompleteMultipartUpload decodes the list of parts, 1 to 10,000, in the order sent. The
// handler must check that they are in ascending order. Errors are those of DecodeDelete, and
// InvalidArgument for an invalid part number.
func DecodeCompleteMultipartUpload(r io.Reader) (parts []CompletedPart, err error) {
	if err := document(r, "CompleteMultipartUpload", group(list("Part", 1, MaxParts, &parts, completedPart))); err != nil {
		return nil, err
	}
	return parts, nil
}

// maxOtherElements limits the work for a part. It leaves room for an empty element for each checksum algorithm.
const maxOtherElements = 32

func completedPart(p *CompletedPart) reader {
	return group(
		required("PartNumber", value(func(text string) (err error) {
			if p.PartNumber, err = strconv.Atoi(text); err != nil {
				return unwanted("an integer", text)
			}
			if p.PartNumber < 1 || p.PartNumber > MaxParts {
				return s3err.InvalidArg("partNumber", strconv.Itoa(p.PartNumber), "PartNumber must be between 1 and 10000")
			}
			return nil
		})),
		required("ETag", value(func(text string) error {
			p.ETag = unquote(text)
			return notEmpty(p.ETag)
		})),
		child{max: maxOtherElements, read: func(s *scanner) error {
			return value(func(text string) error { return p.setOther(s.path[len(s.path)-1].name, text) })(s)
		}},
	)
}

// setOther handles an element besides the number and the ETag. Only checksums matter. Clients that pass on the result of
// ListParts also send Size and LastModified.
func (p *CompletedPart) setOther(name, text string) (err error) {
	kind, isChecksum := strings.CutPrefix(strings.ToUpper(name), "CHECKSUM")
	if !isChecksum || text == "" {
		return nil
	}
	algorithm, ok := checksum.ParseAlgorithm(kind)
	switch {
	case !ok:
		return errors.New("unknown checksum algorithm")
	case !p.Checksum.IsZero():
		return errors.New("a part can have only one checksum")
	}
	if p.Checksum, err = checksum.Parse(algorithm, text); err != nil {
		return s3err.NewMessage(s3err.InvalidRequest, "Value for Checksum"+algorithm.String()+" of a part is invalid.").WithCause(err)
	}
	return nil
}

// DecodeCreateBucketConfiguration decodes the body of CreateBucket. It returns
// MissingRequestBodyError for an empty body, which CreateBucket allows. Other errors are those of
// DecodeDelete.
func DecodeCreateBucketConfiguration(r io.Reader) (*CreateBucketConfiguration, error) {
	x := &CreateBucketConfiguration{}
	directory := value(func(string) error {
		x.HasDirectory = true
		return nil
	})
	err := document(r, "CreateBucketConfiguration", group(
		optional("LocationConstraint", trimmed(&x.LocationConstraint)),
		// MinIO's SDK for .NET sends a Location with only a Name for ordinary buckets.
		optional("Location", group(optional("Name", ignored()), optional("Type", directory))),
		optional("Bucket", group(optional("DataRedundancy", directory), optional("Type", directory))),
		optional("Tags", tagList(&x.Tags)),
	))
	if err != nil {
		return nil, err
	}
	return x, nil
}
