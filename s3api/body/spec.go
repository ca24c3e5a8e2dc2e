package body

import (
	"encoding/base64"
	"strconv"
	"strings"

	"catena/s3api/checksum"
	"catena/s3api/edge/head"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// SpecOf returns the description of a body from the request's head. Errors are *s3err.Error.
func SpecOf(h *head.Head, res *sigv4.Result, lim Limits) (Spec, error) {
	s := Spec{Payload: res.Payload, Chunks: res.Chunks, MaxLength: lim.MaxLength, TooLarge: lim.TooLarge}
	if err := s.lengths(h); err != nil {
		return Spec{}, err
	}
	if err := s.contentMD5(h.Fields); err != nil {
		return Spec{}, err
	}
	if !lim.ObjectChecksum {
		if err := s.headerChecksum(h.Fields); err != nil {
			return Spec{}, err
		}
	}
	if err := s.trailer(h.Fields); err != nil {
		return Spec{}, err
	}
	if lim.ObjectChecksum { // the algorithm is not that of the body either
		return s, nil
	}
	return s, s.announcedAlgorithm(h.Fields)
}

func (s *Spec) tooLarge() *s3err.Error {
	code := s.TooLarge
	if code == "" {
		code = s3err.EntityTooLarge
	}
	return s3err.New(code).With("MaxSizeAllowed", strconv.FormatInt(s.MaxLength, 10))
}

// lengths determines whether the body is aws-chunked, and the length of the payload.
func (s *Spec) lengths(h *head.Head) error {
	decodedText, hasDecoded := h.Fields.Lookup("x-amz-decoded-content-length")
	if h.Fields.Count("x-amz-decoded-content-length") > 1 {
		return s3err.NewMessage(s3err.InvalidArgument, "The header x-amz-decoded-content-length was given more than once.")
	}
	s.AWSChunked = s.Payload.Kind.Streaming() || hasDecoded
	if !s.AWSChunked && HasAWSChunked(h.Fields) {
		// This is the weakest sign. An empty body has no framing, and neither has a body with a
		// SHA-256 in x-amz-content-sha256. All others must be unwrapped.
		s.AWSChunked = (h.Chunked || h.ContentLength > 0) && s.Payload.Kind != sigv4.PayloadHash
	}
	switch {
	case s.AWSChunked:
		n, err := strconv.ParseUint(decodedText, 10, 63)
		if err != nil {
			return s3err.NewMessage(s3err.MissingContentLength, "An aws-chunked body needs the length of its data in x-amz-decoded-content-length.")
		}
		s.Length = int64(n)
	case h.Chunked:
		s.Length = UnknownLength
	default:
		s.Length = max(h.ContentLength, 0)
	}
	if s.Length > s.MaxLength {
		return s.tooLarge().With("ProposedSize", strconv.FormatInt(s.Length, 10))
	}
	return nil
}

// HasAWSChunked reports whether Content-Encoding has the token aws-chunked.
func HasAWSChunked(f head.Fields) bool {
	for token := range strings.SplitSeq(f.Joined("content-encoding"), ",") {
		if strings.EqualFold(strings.Trim(token, " \t"), "aws-chunked") {
			return true
		}
	}
	return false
}

// StripAWSChunked removes the token aws-chunked from a Content-Encoding. The rest describes the
// object and is stored.
func StripAWSChunked(value string) string {
	if !strings.Contains(strings.ToLower(value), "aws-chunked") {
		return value
	}
	var kept []string
	for tok := range strings.SplitSeq(value, ",") {
		if tok = strings.Trim(tok, " \t"); tok != "" && !strings.EqualFold(tok, "aws-chunked") {
			kept = append(kept, tok)
		}
	}
	return strings.Join(kept, ", ")
}

func (s *Spec) contentMD5(f head.Fields) error {
	text, ok := f.Lookup("content-md5")
	if !ok {
		return nil
	}
	sum, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(sum) != 16 || f.Count("content-md5") > 1 {
		return s3err.New(s3err.InvalidDigest).With("Content-MD5", text[:min(len(text), 64)])
	}
	s.MD5 = sum
	return nil
}

// headerChecksum parses the x-amz-checksum-ALGORITHM header. There can be only one.
func (s *Spec) headerChecksum(f head.Fields) (err error) {
	f.WithPrefix("x-amz-checksum-", func(name, value string) {
		switch name {
		case "x-amz-checksum-algorithm", "x-amz-checksum-type", "x-amz-checksum-mode":
			return
		}
		if err != nil {
			return
		}
		algo, known := checksum.FromHeader(name)
		switch {
		case !known:
			err = unknownChecksum()
		case !s.Checksum.IsZero():
			err = twoChecksums()
		default:
			if s.Checksum, err = checksum.Parse(algo, value); err != nil {
				err = s3err.NewMessage(s3err.InvalidRequest, "Value for "+name+" header is invalid.").WithCause(err)
			}
		}
	})
	return err
}

func twoChecksums() error {
	return s3err.NewMessage(s3err.InvalidRequest, "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")
}

func unknownChecksum() error {
	return s3err.NewMessage(s3err.InvalidRequest, "The algorithm type you specified in x-amz-checksum- header is invalid.")
}

// trailer parses x-amz-trailer, which names the checksum that follows the body.
func (s *Spec) trailer(f head.Fields) error {
	text, ok := f.Lookup("x-amz-trailer")
	if !ok {
		return nil
	}
	name := strings.ToLower(strings.Trim(text, " \t"))
	algo, known := checksum.FromHeader(name)
	switch {
	case f.Count("x-amz-trailer") > 1 || strings.Contains(name, ","):
		return twoChecksums()
	case !known && strings.HasPrefix(name, "x-amz-checksum-"):
		return unknownChecksum()
	case !known:
		return s3err.NewMessage(s3err.InvalidRequest, "The value specified in the x-amz-trailer header is not supported")
	case !s.Checksum.IsZero():
		return twoChecksums()
	case !s.AWSChunked || s.Payload.Kind == sigv4.PayloadStreaming:
		return s3err.NewMessage(s3err.InvalidRequest, "The x-amz-trailer header needs a streaming payload with a trailer.")
	}
	s.TrailerChecksum = algo
	return nil
}

// announcedAlgorithm checks x-amz-sdk-checksum-algorithm, in which an SDK names the algorithm of
// the checksum that it sends.
func (s *Spec) announcedAlgorithm(f head.Fields) error {
	text, ok := f.Lookup("x-amz-sdk-checksum-algorithm")
	if !ok {
		return nil
	}
	algo, known := checksum.ParseAlgorithm(text)
	switch {
	case !known:
		return s3err.NewMessage(s3err.InvalidRequest, "Value for x-amz-sdk-checksum-algorithm header is invalid.")
	case s.Checksum.Algorithm == algo || s.TrailerChecksum == algo:
		return nil
	case s.Checksum.IsZero() && s.TrailerChecksum == checksum.None:
		return s3err.NewMessage(s3err.InvalidRequest,
			"x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer headers were found.")
	}
	return s3err.NewMessage(s3err.InvalidRequest, "Value for x-amz-sdk-checksum-algorithm header is invalid.")
}
