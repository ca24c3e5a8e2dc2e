package form

import (
	"io"
	"mime"
	"mime/multipart"
	"slices"
	"strconv"
	"strings"

	"catena/s3api/edge/head"
	"catena/s3api/s3err"
)

const (
	// maxFieldBytes limits what precedes the file, and what follows it. Amazon allows 20 KB. A session token can be long,
	// and occurs both as a field and in the policy.
	maxFieldBytes = 32 << 10
	maxFields     = 128
	maxBoundary   = 70 // RFC 2046

	filenameVariable = "${filename}"
	metaPrefix       = "x-amz-meta-"
)

// Form is a form that has been read up to the content of its file.
type Form struct {
	// Fields has distinct names in lower case. ${filename} has been replaced, and x-ignore-* is left out.
	Fields head.Fields

	source *source
	parts  *multipart.Reader
	file   *multipart.Part
}

// Read reads the fields of a multipart/form-data body. Errors of body are returned unchanged.
func Read(body io.Reader, contentType string) (*Form, error) {
	kind, params, err := mime.ParseMediaType(contentType)
	boundary := params["boundary"]
	if err != nil || kind != "multipart/form-data" || boundary == "" || len(boundary) > maxBoundary {
		return nil, s3err.NewMessage(s3err.MalformedPOSTRequest, "The Content-Type must be multipart/form-data with a boundary of 1 to 70 characters.")
	}
	f := &Form{source: &source{r: body, left: maxFieldBytes}}
	f.parts = multipart.NewReader(f.source, boundary)
	filename, err := f.readFields()
	if err != nil {
		return nil, err
	}
	if err := f.expand(filename[strings.LastIndexAny(filename, `/\`)+1:]); err != nil {
		return nil, err
	}
	return f, nil
}

// readFields reads up to the content of the file, and returns the file's name.
func (f *Form) readFields() (filename string, err error) {
	for range maxFields + 1 {
		part, err := f.parts.NextRawPart()
		if err == io.EOF {
			return "", notOneFile()
		}
		if err != nil {
			return "", f.source.failure()
		}
		kind, params, err := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
		name := strings.ToLower(params["name"])
		if err != nil || kind != "form-data" || name == "" {
			return "", f.source.failure()
		}
		if name == "file" {
			f.file = part
			return params["filename"], nil
		}
		value, err := io.ReadAll(part)
		if err != nil {
			return "", f.source.failure()
		}
		if err := f.add(name, string(value)); err != nil {
			return "", err
		}
	}
	return "", s3err.NewMessage(s3err.MaxPostPreDataLengthExceededError, "The form has more than 128 fields.")
}

// add adds a field. Each name has one value, so that the policy is checked against the value that is used.
func (f *Form) add(name, value string) error {
	i := slices.IndexFunc(f.Fields, func(x head.Field) bool { return x.Name == name })
	switch {
	case strings.HasPrefix(name, "x-ignore-"):
	case i < 0:
		f.Fields = append(f.Fields, head.Field{Name: name, Value: value})
	case strings.HasPrefix(name, metaPrefix):
		f.Fields[i].Value += "," + value
	default:
		return invalidField(name, "A field of the form was given more than once.")
	}
	return nil
}

// expand replaces ${filename} in all fields. The result must be within the limit too.
func (f *Form) expand(filename string) error {
	size := 0
	for i := range f.Fields {
		value := &f.Fields[i].Value
		size += len(*value) + strings.Count(*value, filenameVariable)*(len(filename)-len(filenameVariable))
		if size > maxFieldBytes {
			return fieldsTooLarge()
		}
		*value = strings.ReplaceAll(*value, filenameVariable, filename)
	}
	return nil
}

// source limits how much of a body is read, and keeps its error, which package multipart may replace.
type source struct {
	r    io.Reader
	left int64
	err  error
}

// Read implements io.Reader.
func (s *source) Read(p []byte) (int, error) {
	if s.err == nil && s.left == 0 {
		s.err = fieldsTooLarge()
	}
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.r.Read(p[:min(int64(len(p)), s.left)])
	s.left -= int64(n)
	s.err = err
	return n, err
}

// failure returns the reason why the form could not be parsed. The errors of package multipart are not used, because they
// quote the body, which contains a signature.
func (s *source) failure() error {
	if s.err != nil && s.err != io.EOF {
		return s.err
	}
	return s3err.New(s3err.MalformedPOSTRequest)
}

func fieldsTooLarge() error {
	return s3err.New(s3err.MaxPostPreDataLengthExceededError).With("MaxPostPreDataLengthBytes", strconv.Itoa(maxFieldBytes))
}

func notOneFile() error {
	return invalidField("file", "POST requires exactly one file upload per request.")
}

func invalidField(name, message string) error {
	return s3err.NewMessage(s3err.InvalidArgument, message).With("ArgumentName", shown(name))
}

// shown returns the part of a client's text that an error repeats.
func shown(s string) string { return strings.ToValidUTF8(s[:min(len(s), 256)], "\uFFFD") }
