package registry

import (
	"context"

	"catena/s3api/objects"
)

// EachName calls visit with the names in a namespace that have a prefix, in order. It opens no entry, and holds only a page.
func (r *Registry) EachName(ctx context.Context, namespace, prefix string, visit func(name string) error) error {
	return r.scan(ctx, recordName(namespace, prefix), func(rec objects.Record) error { return visit(entryName(rec.Name)) })
}
