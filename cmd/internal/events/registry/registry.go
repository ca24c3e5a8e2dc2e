package registry

import (
	"context"
	"errors"
	"strings"

	"catena/s3api/objects"
)

const recordPrefix = "sealed/"

var (
	// ErrNotFound means that no entry has the name.
	ErrNotFound = errors.New("no such record")
	// ErrNeedsUpgrade means that the cluster's feature level does not allow records yet.
	ErrNeedsUpgrade = errors.New("the cluster does not have this feature yet: run `catena upgrade`")
)

// Config configures a Registry.
type Config struct {
	Records objects.Records
	// Secrets returns the cluster secrets. The first one seals, and all open. It may return none while they are unknown.
	Secrets func() [][32]byte
	// Allowed reports whether the cluster's feature level allows writing.
	Allowed func() bool
}

// Registry reads and writes entries. It caches nothing, and is safe for concurrent use.
type Registry struct{ cfg Config }

// Entry is the content of a record.
type Entry struct {
	Name string
	// Public is JSON, or empty. It is stored in plaintext, and Secret is sealed.
	Public, Secret []byte
	// Err is set if the record is damaged, or no cluster secret opens it. Secret is then nil, and Public is unverified or nil.
	Err error
}

// New returns a Registry.
func New(cfg Config) *Registry { return &Registry{cfg} }

func recordName(namespace, name string) string { return recordPrefix + namespace + "/" + name }

// List returns the entries of a namespace, sorted by name.
func (r *Registry) List(ctx context.Context, namespace string) (entries []Entry, err error) {
	err = r.scan(ctx, recordName(namespace, ""), func(rec objects.Record) error {
		e, _ := open(rec, r.cfg.Secrets())
		entries = append(entries, e)
		return nil
	})
	return entries, err
}

// Get returns an entry, or ErrNotFound.
func (r *Registry) Get(ctx context.Context, namespace, name string) (Entry, error) {
	rec, err := r.read(ctx, recordName(namespace, name))
	if err != nil {
		return Entry{}, err
	}
	if len(rec.Value) == 0 {
		return Entry{}, ErrNotFound
	}
	e, _ := open(rec, r.cfg.Secrets())
	return e, nil
}

// Update atomically replaces an entry with the result of change, which may run several times. Nil stands for an absent entry.
// Update works on a full store, where an operator must still repair a target.
func (r *Registry) Update(ctx context.Context, namespace, name string, change func(old *Entry) (*Entry, error)) error {
	if !r.cfg.Allowed() {
		return ErrNeedsUpgrade
	}
	return objects.RetryConflicts(func() error {
		rec, err := r.read(ctx, recordName(namespace, name))
		if err != nil {
			return err
		}
		var old *Entry
		if len(rec.Value) > 0 {
			e, _ := open(rec, r.cfg.Secrets())
			old = &e
		}
		next, err := change(old)
		if err != nil || next == nil && old == nil {
			return err
		}
		return r.replace(ctx, rec, next)
	})
}

// Reseal seals the entries of all namespaces with the current cluster secret. It skips those that it cannot open. It is safe to
// repeat, and to run on several gateways at once.
func (r *Registry) Reseal(ctx context.Context) error {
	return objects.RetryConflicts(func() error {
		return r.scan(ctx, recordPrefix, func(rec objects.Record) error {
			e, isCurrent := open(rec, r.cfg.Secrets())
			if e.Err != nil || isCurrent {
				return nil
			}
			return r.replace(ctx, rec, &e)
		})
	})
}

func (r *Registry) replace(ctx context.Context, old objects.Record, e *Entry) (err error) {
	next := objects.Record{Name: old.Name}
	if e != nil {
		if next.Value, err = seal(old.Name, e, r.cfg.Secrets()); err != nil {
			return err
		}
	}
	err = r.cfg.Records.CommitRecords(ctx, old, []objects.Record{next})
	if objects.KindOf(err) == objects.KindFull {
		return r.cfg.Records.CommitRecordsInReserve(ctx, old, []objects.Record{next})
	}
	return err
}

// read returns a record without a value if there is none. The name sorts first among those that begin with it.
func (r *Registry) read(ctx context.Context, name string) (objects.Record, error) {
	page, _, err := r.cfg.Records.ScanRecords(ctx, name, "")
	if err != nil || len(page) == 0 || page[0].Name != name {
		return objects.Record{Name: name}, err
	}
	return page[0], nil
}

func (r *Registry) scan(ctx context.Context, prefix string, visit func(objects.Record) error) error {
	for after := ""; ; {
		page, more, err := r.cfg.Records.ScanRecords(ctx, prefix, after)
		if err != nil {
			return err
		}
		for _, rec := range page {
			if err := visit(rec); err != nil {
				return err
			}
			after = rec.Name
		}
		if !more {
			return nil
		}
	}
}

// entryName returns the last part of a record's name, which may have slashes itself.
func entryName(record string) string {
	_, name, _ := strings.Cut(strings.TrimPrefix(record, recordPrefix), "/")
	return name
}
