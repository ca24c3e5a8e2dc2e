package cluster

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"catena/chain"
)

// idSource makes the ids of buckets, commands, blobs and uploads. They are random, so gateways need not coordinate.
type idSource struct {
	random io.Reader
	now    func() time.Time
}

// newID returns 128 random bits.
func (s idSource) newID() (id chain.ID128, err error) {
	if _, err = io.ReadFull(s.random, id[:]); err != nil {
		return id, fmt.Errorf("cluster: random ids: %w", err)
	}
	return id, nil
}

func (s idSource) newBlobID() (chain.BlobID, error) {
	random, err := s.newID()
	return chain.NewBlobID(s.now().Unix(), random), err
}

// newUploadID returns an id that starts with the time, followed by 80 random bits. So the uploads
// of a key are listed in the order in which they were created.
func (s idSource) newUploadID() (chain.ID128, error) {
	id, err := s.newID()
	if err != nil {
		return id, err
	}
	var ms [8]byte
	binary.BigEndian.PutUint64(ms[:], uint64(s.now().UnixMilli()))
	copy(id[:6], ms[2:])
	return id, nil
}
