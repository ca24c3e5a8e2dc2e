package edge

import (
	"errors"
	"slices"
	"time"

	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/space"
)

// An unfinished upload holds disk space for all that it has received. Without the rule below, one client could keep
// the disks full with uploads that it never finishes. When a store refuses a request because it is full, the server
// ends other uploads that hold space there, and first those of the client network that holds the most. So a small
// upload ends last. Uploads on other stores continue, because their end would free nothing where it is needed.
//
// Uploads of the same object count like those of one network: somebody with a single presigned URL may have many
// addresses. The speed of an upload does not matter, because a client that fills the disks can easily be fast enough.

const (
	// uploadsInterval is the time between two searches for uploads on a store. The disk needs about as long to free
	// their space.
	uploadsInterval = time.Second
	// contestedFor is how long refused requests get SlowDown after uploads were ended. Meanwhile space becomes free,
	// but clients that begin again may take it first.
	contestedFor = 10 * time.Second
	// endedShare is the inverse of the share of all unfinished bytes that end at once. The refused request counts
	// too. So if there are few large uploads, it ends alone, and they cannot end each other again and again.
	endedShare = 4
)

var errSpaceNeeded = errors.New("upload held the most space on a full disk")

// fullStore is the state of a store that was full.
type fullStore struct {
	// searchAt is the time of the next search for uploads to end. contestedUntil is contestedFor after the last end
	// of one.
	searchAt, contestedUntil time.Duration
}

// largeUpload is an unfinished upload with the number of bytes that it has received.
type largeUpload struct {
	ex   *exchange
	size int64
	// network and object are the numbers of bytes that all uploads of the client network and of the object have
	// received.
	network, object *int64
}

// held returns what the client of the upload holds.
func (u *largeUpload) held() int64 { return max(*u.network, *u.object) }

// lacksSpace reports whether the request has failed because a store is full. It gets SlowDown if it has waited for space.
func (ex *exchange) lacksSpace() bool {
	return (ex.code == string(s3err.InsufficientStorage) || ex.code == string(s3err.SlowDown)) && ex.space.RefusedBy() != ""
}

// makeRoom ends uploads after a request was refused because a store is full. It reports whether it did, or has
// within contestedFor. Then the client of the refused request should try again soon.
func (s *slots) makeRoom(refused *exchange) bool {
	on := refused.space.RefusedBy()
	s.mu.Lock()
	defer s.mu.Unlock()
	now, store := refused.srv.clock(), s.full[on]
	if now < store.searchAt {
		return now < store.contestedUntil
	}
	store.searchAt = now + uploadsInterval
	s.full[on] = store
	uploads, total := s.uploads(on)
	ended := refused.c.wire.received.Load()
	for total += ended; len(uploads) > 0 && endedShare*ended < total; {
		u := takeLargest(&uploads)
		if s.interrupt(u.ex, slowDown().WithCause(errSpaceNeeded), (*claim).release) {
			refused.srv.overload.note(RequestPreempted, nil)
			for _, freed := range u.ex.space.Held() {
				s.full[freed] = fullStore{searchAt: now + uploadsInterval, contestedUntil: now + contestedFor}
			}
			ended += u.size
		}
	}
	return now < s.full[on].contestedUntil
}

// uploads returns the unfinished uploads that hold space on a store and wait for their clients, and their total size.
func (s *slots) uploads(on space.Store) (all []largeUpload, total int64) {
	held := map[any]*int64{} // by client network and by object
	add := func(key any, n int64) *int64 {
		if held[key] == nil {
			held[key] = new(int64)
		}
		*held[key] += n
		return held[key]
	}
	for ex := range s.holders {
		if ex.c.pace.isWaiting() && ex.isUpload() && slices.Contains(ex.space.Held(), on) {
			size, object := ex.c.wire.received.Load(), [2]string{ex.req.Bucket, ex.req.Key}
			all = append(all, largeUpload{ex: ex, size: size, network: add(ex.client(), size), object: add(object, size)})
			total += size
		}
	}
	return all, total
}

// takeLargest removes the largest upload of the client that holds the most.
func takeLargest(uploads *[]largeUpload) largeUpload {
	largest := 0
	for i, u := range *uploads {
		l := &(*uploads)[largest]
		if u.held() > l.held() || u.held() == l.held() && u.size > l.size {
			largest = i
		}
	}
	u := (*uploads)[largest]
	*u.network -= u.size
	*u.object -= u.size
	*uploads = slices.Delete(*uploads, largest, largest+1)
	return u
}

// isUpload reports whether the body of the request becomes an object or a part. Like accessKey, it
// may be called while pace shows that the request is waiting.
func (ex *exchange) isUpload() bool {
	return ex.req != nil && (ex.req.Op == route.PutObject || ex.req.Op == route.UploadPart)
}
