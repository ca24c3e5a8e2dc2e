package standby

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/events/registry"
)

// This file stores the catalogs that a standby receives. A catalog has an item for each bucket, identity, named key and target of
// the source. The log has an entry for each state of each item, and the source can only add entries.
//
// The name of an entry tells when it arrived. So finding the catalog of a time opens only the entries of that catalog, however many
// an intruder at the source has added since.

const (
	catalogLogSpace = "standby-history"

	// removed is the digest of an item that the source no longer has.
	removed = "-"
	// maxItems and maxCatalog bound the memory that a source can make its standby use.
	maxItems, maxCatalog = 500_000, 256 << 20
	// present is a time after all entries.
	present = math.MaxInt64
)

// catalogLog has each state of each item of the source's catalog, so that a promotion can restore the catalog of an earlier time.
type catalogLog struct {
	// records and sourceRecords are those of the Service.
	records, sourceRecords *registry.Registry
	// opened caches the items of the last call of openLatest, by the names of their entries. Service.receiving guards it.
	opened map[string][]byte
}

// catalogEntry is the name of an entry of the log. Its value is the item, sealed.
type catalogEntry struct {
	item string
	// arrived is in milliseconds since 1970, by this site's clock.
	arrived int64
	digest  string
}

func timeName(ms int64) string { return fmt.Sprintf("%016x", ms) }

func (entry catalogEntry) String() string {
	return entry.item + " " + timeName(entry.arrived) + " " + entry.digest
}

// eachEntry visits the entries by item, and the oldest of each item first.
func (l *catalogLog) eachEntry(ctx context.Context, visit func(catalogEntry) error) error {
	return l.records.EachName(ctx, catalogLogSpace, "", func(name string) error {
		item, rest, _ := strings.Cut(name, " ")
		digits, digest, _ := strings.Cut(rest, " ")
		arrived, err := strconv.ParseInt(digits, 16, 64)
		if err != nil {
			return fmt.Errorf("entry %q of the catalog log: %w", name, err)
		}
		return visit(catalogEntry{item: item, arrived: arrived, digest: digest})
	})
}

// entriesAt returns the last entry of each item up to a time. That may record its removal.
func (l *catalogLog) entriesAt(ctx context.Context, ms int64) (map[string]catalogEntry, error) {
	entries := map[string]catalogEntry{}
	err := l.eachEntry(ctx, func(entry catalogEntry) error {
		if entry.arrived <= ms {
			entries[entry.item] = entry
		}
		return nil
	})
	return entries, err
}

func digestsOf(entries map[string]catalogEntry) map[string]string {
	digests := map[string]string{}
	for item, entry := range entries {
		if entry.digest != removed {
			digests[item] = entry.digest
		}
	}
	return digests
}

// openEntries reads the items of some entries. It takes what it can from known, and returns all of them as opened, both by the
// names of their entries.
func (l *catalogLog) openEntries(ctx context.Context, entries map[string]catalogEntry, known map[string][]byte) (c catalog, opened map[string][]byte, err error) {
	c, opened = catalog{}, map[string][]byte{}
	size := 0
	for item, entry := range entries {
		if entry.digest == removed {
			continue
		}
		text, isKnown := known[entry.String()]
		if !isKnown {
			e, err := l.records.Get(ctx, catalogLogSpace, entry.String())
			if err == nil {
				err = e.Err
			}
			if err != nil {
				return nil, nil, fmt.Errorf("read %s from the catalog log: %w", item, err)
			}
			text = e.Secret
		}
		size += len(text)
		if size > maxCatalog {
			return nil, nil, errTooLarge()
		}
		c[item], opened[entry.String()] = text, text
	}
	return c, opened, nil
}

// openLatest is like openEntries for the catalog that is being applied. It reads only the items that have changed since its last call.
func (l *catalogLog) openLatest(ctx context.Context, entries map[string]catalogEntry) (catalog, error) {
	c, opened, err := l.openEntries(ctx, entries, l.opened)
	if err != nil {
		return nil, err
	}
	l.opened = opened
	return c, nil
}

func errTooLarge() error {
	return invalid(fmt.Sprintf("A standby takes at most %d buckets, identities and keys, with %d bytes.", maxItems, maxCatalog))
}

// add adds an entry for each item that has changed. Nil stands for a removal.
func (l *catalogLog) add(ctx context.Context, items map[string][]byte) error {
	latest, err := l.entriesAt(ctx, present)
	if err != nil {
		return err
	}
	arrived, count := now().UnixMilli(), len(latest)
	for item, text := range items {
		last, isKnown := latest[item]
		entry := catalogEntry{item: item, arrived: max(arrived, last.arrived+1), digest: removed} // the clock may have been set back
		if text != nil {
			entry.digest = digestOf(text)
		}
		if entry.digest == last.digest || text == nil && !isKnown {
			continue
		}
		if !isKnown {
			count++
		}
		if count > maxItems {
			return errTooLarge()
		}
		if err := put(ctx, l.sourceRecords, catalogLogSpace, entry.String(), &registry.Entry{Secret: text}); err != nil {
			return err
		}
	}
	return nil
}

// trim deletes the entries that no time after horizon needs.
func (l *catalogLog) trim(ctx context.Context, horizon time.Time) error {
	var previous catalogEntry
	return l.eachEntry(ctx, func(entry catalogEntry) error {
		if entry.arrived > horizon.UnixMilli() {
			return nil
		}
		if previous.item == entry.item {
			if err := put(ctx, l.records, catalogLogSpace, previous.String(), nil); err != nil {
				return err
			}
		}
		previous = entry
		if entry.digest != removed {
			return nil
		}
		return put(ctx, l.records, catalogLogSpace, entry.String(), nil)
	})
}

// catalogAt returns the catalog that the standby had at a time, or nil for the zero time.
func (l *catalogLog) catalogAt(ctx context.Context, t time.Time) (catalog, error) {
	if t.IsZero() {
		return nil, nil
	}
	entries, err := l.entriesAt(ctx, t.UnixMilli())
	if err != nil {
		return nil, err
	}
	c, _, err := l.openEntries(ctx, entries, nil)
	return c, err
}
