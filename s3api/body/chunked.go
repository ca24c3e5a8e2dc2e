package body

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"strconv"
	"strings"

	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// Limits of aws-chunked framing.
const (
	maxChunkLine    = 4 << 10 // also the size of the read buffer
	maxTrailerLines = 8
)

// chunkReader removes aws-chunked framing:
//
//	HEX[;chunk-signature=SIG]CRLF data CRLF ... 0[;chunk-signature=SIG]CRLF trailer CRLF
//
// It returns data before it has verified the signature of the chunk. Only when the end of the
// trailer is reached without an error are all signatures correct.
type chunkReader struct {
	r         *bufio.Reader
	left      int64 // unread bytes of the current chunk
	remaining int64 // payload bytes that are still allowed
	chunks    *sigv4.ChunkVerifier
	hash      hash.Hash // of the current chunk; nil if chunks are not signed
	hashing   *hashing
	signature string // of the current chunk
	trailers  trailers
}

// trailers describes the allowed trailer lines and has the received one.
type trailers struct {
	allowed bool // the kind of payload may have trailers
	signed  bool // x-amz-trailer-signature is required
	name    string
	value   string
	found   bool
}

func newChunkReader(wire io.Reader, s *Spec, h *hashing) *chunkReader {
	c := &chunkReader{r: bufio.NewReaderSize(wire, maxChunkLine), remaining: s.Length, chunks: s.Chunks, hashing: h}
	if s.Payload.Kind.SignedChunks() {
		c.hash = sha256.New()
	}
	c.trailers = trailers{
		allowed: s.Payload.Kind != sigv4.PayloadStreaming,
		signed:  s.Payload.Kind == sigv4.PayloadStreamingTrailer,
		name:    s.TrailerChecksum.Header(),
	}
	return c
}

func incomplete(why string) error {
	return s3err.NewMessage(s3err.IncompleteBody, "The body is incomplete or malformed: "+why+".")
}

// Read reads payload bytes. It returns io.EOF when the trailer has been read and verified.
func (c *chunkReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if c.left == 0 {
		if err := c.nextChunk(); err != nil {
			return 0, err
		}
	}
	if int64(len(p)) > c.left {
		p = p[:c.left]
	}
	n, err := c.r.Read(p)
	c.left -= int64(n)
	c.remaining -= int64(n)
	if c.hash != nil {
		end := c.hashing.begin(n)
		c.hash.Write(p[:n])
		end()
	}
	if err == io.EOF {
		err = incomplete("unexpected end inside a chunk")
	}
	if err == nil && c.left == 0 {
		err = c.endChunk()
	}
	return n, err
}

// nextChunk reads the line before a chunk. After the last chunk it reads the trailer and returns
// io.EOF.
func (c *chunkReader) nextChunk() error {
	line, crlf, err := c.line()
	if err != nil {
		return err
	}
	if !crlf {
		return incomplete("chunk line does not end with CRLF")
	}
	sizeText, ext, hasExt := strings.Cut(line, ";")
	size, ok := parseHex(sizeText)
	if !ok || size > c.remaining {
		return incomplete("chunk size is not a number, or exceeds the announced length")
	}
	if c.hash != nil {
		sig, ok := strings.CutPrefix(ext, "chunk-signature=")
		if !hasExt || !ok {
			return s3err.NewMessage(s3err.SignatureDoesNotMatch, "A chunk of the streaming payload has no signature.")
		}
		c.signature = sig
	}
	if c.left = size; size > 0 {
		// The SDK for JavaScript sends a chunk for each piece of a stream, however short. Framing costs time too, so a chunk
		// counts as at least the longest line.
		c.hashing.begin(int(max(maxChunkLine-size, 0)))()
		return nil
	}
	if err := c.verifyChunk(); err != nil {
		return err
	}
	if err := c.readTrailer(); err != nil {
		return err
	}
	return io.EOF
}

func (c *chunkReader) endChunk() error {
	line, crlf, err := c.line()
	if err != nil {
		return err
	}
	if line != "" || !crlf {
		return incomplete("chunk does not end with CRLF")
	}
	return c.verifyChunk()
}

func (c *chunkReader) verifyChunk() error {
	if c.hash == nil {
		return nil
	}
	var sum [32]byte
	c.hash.Sum(sum[:0])
	c.hash.Reset()
	if !c.chunks.Chunk(sum, c.signature) {
		return s3err.NewMessage(s3err.SignatureDoesNotMatch, "The signature of a chunk does not match the signature we calculated.")
	}
	return nil
}

// readTrailer reads the lines after the last chunk up to the empty line. minio-go ends a trailer
// line with LF CRLF, all others with CRLF.
func (c *chunkReader) readTrailer() error {
	canonical := sha256.New()
	signature, hasSignature := "", false
	for n := 0; ; n++ {
		line, crlf, err := c.line()
		if err != nil {
			return err
		}
		if line == "" {
			if !crlf {
				return malformedTrailer("line ends with LF")
			}
			break
		}
		name, value, ok := strings.Cut(line, ":")
		name, value = strings.ToLower(strings.Trim(name, " \t")), strings.Trim(value, " \t")
		if !ok || n >= maxTrailerLines || hasSignature {
			return malformedTrailer("line has no colon, or there are too many lines")
		}
		if !crlf {
			if rest, ok, err := c.line(); err != nil || rest != "" || !ok {
				return malformedTrailer("line ends with LF")
			}
		}
		if name == "x-amz-trailer-signature" && c.trailers.signed {
			signature, hasSignature = value, true
			continue
		}
		if err := c.trailers.add(name, value); err != nil {
			return err
		}
		io.WriteString(canonical, name+":"+value+"\n")
	}
	return c.endTrailer(canonical, signature)
}

func (t *trailers) add(name, value string) error {
	if !t.allowed || t.name == "" || name != t.name || t.found {
		return malformedTrailer("line was not announced in x-amz-trailer, or is repeated")
	}
	t.value, t.found = value, true
	return nil
}

func (c *chunkReader) endTrailer(canonical hash.Hash, signature string) error {
	if c.trailers.name != "" && !c.trailers.found {
		return malformedTrailer("the trailer announced in x-amz-trailer is missing")
	}
	if c.trailers.signed {
		var sum [32]byte
		canonical.Sum(sum[:0])
		if !c.chunks.Trailer(sum, signature) {
			return s3err.NewMessage(s3err.SignatureDoesNotMatch, "The signature of the trailer does not match the signature we calculated.")
		}
	}
	if _, err := c.r.ReadByte(); err == nil {
		return incomplete("unexpected data after the last chunk")
	} else if err != io.EOF {
		return wireError(err)
	}
	return nil
}

func malformedTrailer(why string) error {
	return s3err.NewMessage(s3err.MalformedTrailerError, "The trailer of the body is malformed: "+why+".")
}

// line reads a line and reports whether it ended with CRLF rather than LF.
func (c *chunkReader) line() (text string, crlf bool, err error) {
	b, err := c.r.ReadSlice('\n')
	switch {
	case err == bufio.ErrBufferFull:
		return "", false, incomplete("line is too long")
	case err != nil:
		return "", false, wireError(err)
	}
	b = b[:len(b)-1]
	if n := len(b); n > 0 && b[n-1] == '\r' {
		return string(b[:n-1]), true, nil
	}
	return string(b), false, nil
}

// wireError converts an error of the wire. S3 errors are returned unchanged. Anything else,
// including an early end, is an IncompleteBody.
func wireError(err error) error {
	var e *s3err.Error
	if errors.As(err, &e) {
		return err
	}
	return s3err.New(s3err.IncompleteBody).WithCause(err)
}

// parseHex parses 1 to 16 hex digits that fit into an int64.
func parseHex(s string) (int64, bool) {
	if len(s) > 16 {
		return 0, false
	}
	n, err := strconv.ParseUint(s, 16, 63)
	return int64(n), err == nil
}
