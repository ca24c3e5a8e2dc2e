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
	// minUnfinished is the least size of other uploads for which a refused request gets SlowDown. Less seldom makes room.
	minUnfinished = 8 << 20
)

var errSpaceNeeded = errors.New("upload held the most space on a full disk")

// fullStore is the state of a store that was full.
type fullStore struct {
	// searchAt is the time of the next search for uploads to end. contestedUntil is contestedFor after the last end
	// of one.
	searchAt, contestedUntil time.Duration
	// unfinished is the size of the other uploads at the last search, whether they could be ended or not.
	unfinished int64
	// failed is the size of the uploads that have failed recently. Their space is free by failedUntil.
	failed      int64
	failedUntil time.Duration
}

// mayHaveRoomSoon reports whether a request that has received n bytes should be tried again.
func (f fullStore) mayHaveRoomSoon(n int64, now time.Duration) bool {
	others := f.unfinished
	if now < f.failedUntil {
		others += f.failed
	}
	return now < f.contestedUntil || others >= minUnfinished && others > endedShare*n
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

// makeRoom ends uploads after a request was refused because a store is full. It reports whether the client should try
// again soon, because unfinished uploads hold the space or have just given it up.
func (s *slots) makeRoom(refused *exchange) bool {
	on := refused.space.RefusedBy()
	s.mu.Lock()
	defer s.mu.Unlock()
	now, store, received := refused.srv.clock(), s.full[on], refused.c.wire.received.Load()
	if now < store.searchAt {
		return store.mayHaveRoomSoon(received, now)
	}
	store.searchAt, store.unfinished = now+uploadsInterval, s.unfinished(on, refused)
	s.full[on] = store
	uploads, total := s.uploads(on)
	ended := received
	for total += ended; len(uploads) > 0 && endedShare*ended < total; {
		u := takeLargest(&uploads)
		if s.interrupt(u.ex, slowDown().WithCause(errSpaceNeeded), (*claim).release) {
			refused.srv.overload.note(RequestPreempted, nil)
			for _, freed := range u.ex.space.Held() {
				f := s.full[freed]
				f.searchAt, f.contestedUntil = now+uploadsInterval, now+contestedFor
				s.full[freed] = f
			}
			ended += u.size
		}
	}
	return s.full[on].mayHaveRoomSoon(received, now)
}

// unfinished returns the size of the other uploads that hold space on a store. Those that wait for space themselves cannot
// be ended, but they fail soon.
func (s *slots) unfinished(on space.Store, except *exchange) (size int64) {
	for ex := range s.holders {
		if ex != except && slices.Contains(ex.space.Held(), on) {
			size += ex.c.wire.received.Load()
		}
	}
	return size
}

// noteFailed records that the space of a failed request is about to be freed. One that got InsufficientStorage does not count,
// or a client that repeats it would hide that the disk is full.
func (s *slots) noteFailed(ex *exchange) {
	held := ex.space.Held()
	if len(held) == 0 || ex.code == string(s3err.InsufficientStorage) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := ex.srv.clock()
	for _, on := range held {
		f := s.full[on]
		if now >= f.failedUntil {
			f.failed = 0
		}
		f.failed += ex.c.wire.received.Load()
		if ex.space.RefusedBy() == "" { // nor may retries after SlowDown prolong it
			f.failedUntil = now + contestedFor
		}
		s.full[on] = f
	}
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

// isUpload reports whether the body of the request becomes an object or a part. Like keyOrigin, it
// may be called while pace shows that the request is waiting.
func (ex *exchange) isUpload() bool {
	return ex.req != nil && (ex.req.Op == route.PutObject || ex.req.Op == route.UploadPart || ex.req.Op == route.PostObject)
}
