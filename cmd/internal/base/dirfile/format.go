package dirfile

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
)

// MaxSize is the maximum size of a file, including its header. Only maps and backups exceed 1 MiB.
const MaxSize = 40 << 20

// maxHeader is the maximum length of the header line.
const maxHeader = 128

var (
	// ErrDamaged is returned for a file with a wrong header or checksum.
	ErrDamaged = errors.New("damaged")
	// ErrNewer is returned for a file with an unknown version.
	ErrNewer = errors.New("written by a newer release")
)

// Kind is a kind of file and its version.
type Kind struct {
	// Name is a short word of lower-case letters. It is part of the checksum.
	Name string
	// Version is the version of new files, and the highest one that can be read.
	Version int
}

// checksum returns the CRC32C of kind, version and body.
func checksum(kind string, version int, body []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := crc32.Checksum([]byte(kind+"\x00"+strconv.Itoa(version)+"\x00"), table)
	return crc32.Update(sum, table, body)
}

// Encode returns a file with the given body.
func Encode(k Kind, body []byte) ([]byte, error) {
	var b bytes.Buffer
	fmt.Fprintf(&b, "catena-%s v%d crc32c=%08x len=%d\n", k.Name, k.Version, checksum(k.Name, k.Version, body), len(body))
	if b.Len()+len(body) > MaxSize {
		return nil, fmt.Errorf("dirfile: %s file has %d bytes, maximum is %d", k.Name, len(body), MaxSize)
	}
	b.Write(body)
	return b.Bytes(), nil
}

// Decode verifies a file and returns its version and body. Errors wrap ErrDamaged or ErrNewer.
func Decode(k Kind, data []byte) (version int, body []byte, err error) {
	head := data[:min(len(data), maxHeader)]
	end := bytes.IndexByte(head, '\n')
	if end < 0 || len(data) > MaxSize {
		return 0, nil, fmt.Errorf("%w: no header line", ErrDamaged)
	}
	h, err := parseHeader(k.Name, string(head[:end]))
	if err != nil {
		return 0, nil, err
	}
	body = data[end+1:]
	if h.length != len(body) {
		return 0, nil, fmt.Errorf("%w: body has %d bytes, header says %d", ErrDamaged, len(body), h.length)
	}
	if h.sum != checksum(k.Name, h.version, body) {
		return 0, nil, fmt.Errorf("%w: bad checksum", ErrDamaged)
	}
	// Check the version last, because a damaged file may have any version.
	if h.version > k.Version {
		return 0, nil, fmt.Errorf("%w (version %d, this release supports %d)", ErrNewer, h.version, k.Version)
	}
	return h.version, body, nil
}

type header struct {
	version, length int
	sum             uint32
}

func parseHeader(kind, line string) (header, error) {
	bad := func() (header, error) {
		return header{}, fmt.Errorf("%w: no header of a %s file", ErrDamaged, kind)
	}
	f := strings.Split(line, " ")
	if len(f) != 4 || f[0] != "catena-"+kind {
		return bad()
	}
	v, okV := strings.CutPrefix(f[1], "v")
	c, okC := strings.CutPrefix(f[2], "crc32c=")
	l, okL := strings.CutPrefix(f[3], "len=")
	version, errV := strconv.Atoi(v)
	sum, errC := strconv.ParseUint(c, 16, 32)
	length, errL := strconv.Atoi(l)
	if !okV || !okC || !okL || errV != nil || errC != nil || errL != nil || version < 1 || length < 0 {
		return bad()
	}
	return header{version: version, length: length, sum: uint32(sum)}, nil
}
