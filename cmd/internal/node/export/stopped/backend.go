package stopped

import (
	"context"
	"errors"

	"catena/chain/tablet"
	"catena/objectd/store"
	"catena/s3api/cluster"
	"catena/s3api/kms"
)

// startBackend connects the gateway's backend to the directories. It only reads, so it calls no method of the embedded interfaces.
func (s *Set) startBackend() (err error) {
	var ring *kms.Keyring
	s.backend, err = cluster.New(cluster.Config{
		Index: rowReader{system: s.catalog.system}, Chunks: chunkReader{dirs: s.dirs},
		Keys: func() *kms.Keyring { return ring },
	})
	ring = kms.New(kms.Config{Records: s.backend, Roots: func() []kms.Root { return s.cfg.Roots }})
	return err
}

// attempt is a read of a version from one replica. It reaches rowReader through the context.
type attempt struct {
	version *Version
	replica *replica
}

type attemptKey struct{}

func (a attempt) context(ctx context.Context) context.Context {
	return context.WithValue(ctx, attemptKey{}, a)
}

// query asks the replica, with the rows that the version carries.
func (a attempt) query(q tablet.Query) (tablet.Result, error) {
	if a.replica != a.version.source {
		return a.replica.query(q, nil, nil)
	}
	return a.replica.queryThrough(q, nil, nil, func(rd *store.Reader) tablet.Reader { return replayer{rd, a.version.carried} })
}

// bucketName returns the name by which the backend knows the bucket.
func (a attempt) bucketName() string { return a.version.span.bucket.String() }

// rowReader answers the backend's queries.
type rowReader struct {
	cluster.Index
	system *replica
}

var errNoSystemTablet = errors.New("no directory has the system tablet, which holds the encryption keys")

// Query implements cluster.Index.
func (x rowReader) Query(ctx context.Context, _ []byte, q tablet.Query) (tablet.Result, error) {
	a, _ := ctx.Value(attemptKey{}).(attempt)
	if _, asksRecord := q.Ask.(tablet.AskRecord); asksRecord {
		return tablet.Result{Status: tablet.StatusOK, Record: &tablet.Record{ID: a.version.span.bucket, State: tablet.RecordActive}}, nil
	}
	switch {
	case q.Bucket.IsZero() && x.system == nil:
		return tablet.Result{}, errNoSystemTablet
	case q.Bucket.IsZero():
		return x.system.query(q, nil, nil)
	}
	res, err := a.query(q)
	if res.Object != nil && !a.version.is(&res.Object.Object) { // the id of the null version repeats
		return tablet.Result{Status: tablet.NotFound}, err
	}
	if res.Object != nil {
		res.Object.Object.VersionID = a.version.Row.VersionID // a kept version goes by the id of its row
	}
	return res, err
}

// is reports whether a row describes the same write as the version.
func (v *Version) is(row *tablet.Object) bool {
	return row.Rev == v.Row.Rev && row.ETag == v.Row.ETag
}
