package transport

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
)

const (
	frameVersion = 1
	headerSize   = 24
	checksumAt   = 20

	flagChecked = 0x01
	// incompatibleFlags are the flags that a reader must understand. It ignores the others.
	incompatibleFlags = 0x0f
)

type kind uint8

const (
	kindHello   kind = iota + 1
	kindPing         // only shows that the connection works
	kindMessage      // one-way
	kindCall
	kindCancel  // the caller has given up
	kindReply   // the handler's message
	kindError   // the handler's error
	kindRefusal // no handler has run, or the hello is refused
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// frame is the unit of transmission.
type frame struct {
	kind    kind
	id      uint64 // of the call
	service string
	Message
}

// maxText limits the text of an error or a refusal.
const maxText = 1024

func textFrame(k kind, id uint64, text string) frame {
	return frame{kind: k, id: id, Message: Message{Head: []byte(text[:min(len(text), maxText)])}}
}

func (f *frame) size() int { return headerSize + len(f.service) + len(f.Head) + len(f.Payload) }

// frameWriter encodes frames.
type frameWriter struct {
	w      io.Writer
	prefix [headerSize + maxName]byte
}

// write encodes a frame whose sizes are within the limits.
func (w *frameWriter) write(f *frame) error {
	b := append(w.prefix[:0], frameVersion, 0, byte(f.kind), byte(len(f.service)))
	if f.Checked {
		b[1] = flagChecked
	}
	b = binary.LittleEndian.AppendUint32(b, uint32(len(f.Head)))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(f.Payload)))
	b = binary.LittleEndian.AppendUint64(b, f.id)
	b = append(b[:headerSize], f.service...)
	binary.LittleEndian.PutUint32(b[checksumAt:], checksum(b, &f.Message))
	for _, part := range [...][]byte{b, f.Head, f.Payload} {
		if len(part) == 0 {
			continue
		}
		if _, err := w.w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// checksum returns the CRC32C of a frame. The prefix is its header and service.
func checksum(prefix []byte, m *Message) uint32 {
	sum := crc32.Update(0, castagnoli, prefix[:checksumAt])
	sum = crc32.Update(sum, castagnoli, prefix[headerSize:])
	sum = crc32.Update(sum, castagnoli, m.Head)
	if !m.Checked {
		sum = crc32.Update(sum, castagnoli, m.Payload)
	}
	return sum
}

// frameReader decodes a frame in two steps, so that its user can choose the payload's buffer:
// begin, then finish or skip.
type frameReader struct {
	r                   io.Reader
	maxHead, maxPayload uint32

	buf    [headerSize + maxName]byte
	prefix []byte // header and service of the current frame, in buf
	unread int    // bytes of its payload
}

// begin reads a frame up to its payload. The frame is not verified until finish returns.
func (r *frameReader) begin() (frame, error) {
	h := r.buf[:headerSize]
	if _, err := io.ReadFull(r.r, h); err != nil {
		return frame{}, err
	}
	head, payload := binary.LittleEndian.Uint32(h[4:]), binary.LittleEndian.Uint32(h[8:])
	switch {
	case h[0] != frameVersion:
		return frame{}, fmt.Errorf("%w %d", errVersion, h[0])
	case h[1]&incompatibleFlags&^flagChecked != 0:
		return frame{}, fmt.Errorf("%w %#02x", errFlags, h[1])
	case head > r.maxHead || payload > r.maxPayload:
		return frame{}, tooLarge(int64(head), int64(payload))
	}
	r.prefix, r.unread = r.buf[:headerSize+int(h[3])], int(payload)
	if _, err := io.ReadFull(r.r, r.prefix[headerSize:]); err != nil {
		return frame{}, err
	}
	f := frame{kind: kind(h[2]), id: binary.LittleEndian.Uint64(h[12:]), service: string(r.prefix[headerSize:])}
	f.Checked = h[1]&flagChecked != 0
	if head > 0 {
		f.Head = make([]byte, head)
	}
	_, err := io.ReadFull(r.r, f.Head)
	return f, err
}

// finish reads the payload, into the given buffer if it fits, and verifies the frame.
func (r *frameReader) finish(f *frame, into []byte) error {
	if r.unread > len(into) {
		into = GetBuffer(r.unread)
	}
	f.Payload = into[:r.unread]
	n, err := io.ReadFull(r.r, f.Payload)
	r.unread -= n
	if err != nil {
		return err
	}
	if checksum(r.prefix, &f.Message) != binary.LittleEndian.Uint32(r.prefix[checksumAt:]) {
		return errChecksum
	}
	return nil
}

// skip discards the rest of the payload. It may follow a finish that a deadline interrupted.
func (r *frameReader) skip() error {
	_, err := io.CopyN(io.Discard, r.r, int64(r.unread))
	return err
}

// read returns the next frame, verified.
func (r *frameReader) read() (frame, error) {
	f, err := r.begin()
	if err == nil {
		err = r.finish(&f, nil)
	}
	return f, err
}
