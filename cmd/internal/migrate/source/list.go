package source

import (
	"context"
	"errors"
	"hash/maphash"
	"net/url"
	"slices"
	"strings"

	"catena/cmd/internal/migrate/plan"
)

var (
	errStuck = errors.New("list the source: a page does not lead to a next one")
	// errEnough ends a walk early.
	errEnough = errors.New("enough")
)

// List lists the versions of all keys after the given one. Details in a listing are only a hint, since MinIO omits some.
func (b *Bucket) List(ctx context.Context, after string) plan.Listing {
	return func(yield func(plan.Version, error) bool) {
		visit := func(v plan.Version) error {
			if v.Key > after && !yield(v, nil) {
				return errEnough
			}
			return nil
		}
		var err error
		switch {
		case b.flat:
			err = b.walk(ctx, currentQuery(after), visit)
		case b.c.isSeaweed():
			err = (&seaweedWalk{b, visit, after}).walk(ctx, "")
		default:
			err = b.walk(ctx, versionsQuery("", after), visit)
		}
		if err != nil && !errors.Is(err, errEnough) {
			yield(plan.Version{}, err)
		}
	}
}

func currentQuery(after string) url.Values {
	query := url.Values{"list-type": {"2"}}
	setOrOmit(query, "start-after", after)
	return query
}

func versionsQuery(prefix, after string) url.Values {
	query := url.Values{"versions": {""}, "prefix": {prefix}}
	setOrOmit(query, "key-marker", after)
	return query
}

func setOrOmit(query url.Values, name, value string) {
	if query.Set(name, value); value == "" {
		query.Del(name)
	}
}

// walk visits the entries of all pages.
func (b *Bucket) walk(ctx context.Context, query url.Values, visit func(plan.Version) error) error {
	for {
		p, err := b.page(ctx, query)
		if err == nil && *p.IsTruncated && len(p.versions) < b.c.pageSize {
			// S3 allows a short page, but a faulty one would hide the keys up to its marker.
			var second *page
			if second, err = b.page(ctx, query); err == nil && len(second.versions) > len(p.versions) {
				p = second
			}
		}
		if err != nil {
			return err
		}
		for _, v := range p.versions {
			if err := visit(v); err != nil {
				return err
			}
		}
		if !*p.IsTruncated {
			return nil
		}
		before := query.Encode()
		setOrOmit(query, "continuation-token", p.NextContinuationToken)
		setOrOmit(query, "key-marker", p.NextKeyMarker)
		setOrOmit(query, "version-id-marker", p.NextVersionID)
		if p.NextContinuationToken+p.NextKeyMarker == "" || query.Encode() == before {
			return errStuck
		}
	}
}

// versionsOf returns the versions of one key, newest first.
func (b *Bucket) versionsOf(ctx context.Context, key string) (versions []plan.Version, err error) {
	if b.c.isSeaweed() {
		return b.seaweedVersionsOf(ctx, key)
	}
	return b.leading(ctx, key, versionsQuery(key, ""))
}

// leading returns the versions of a key, if they lead a listing.
func (b *Bucket) leading(ctx context.Context, key string, query url.Values) (versions []plan.Version, err error) {
	err = b.walk(ctx, query, func(v plan.Version) error {
		if v.Key != key {
			return errEnough
		}
		versions = append(versions, v)
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return versions, err
}

var censusSeed = maphash.MakeSeed()

// Census summarizes the keys of the current objects in a listing, whatever their order.
type Census struct {
	sum  uint64
	last string
	// exempt has the hashes of keys with an old null version, which ListObjectsV2 of SeaweedFS shows as if it were current.
	exempt map[uint64]bool
}

// Count adds the versions of a key, oldest first, to a census.
func (b *Bucket) Count(c *Census, versions ...plan.Version) {
	if len(versions) == 0 {
		return
	}
	old, v := versions[:len(versions)-1], versions[len(versions)-1]
	hash := maphash.String(censusSeed, v.Key)
	if b.c.isSeaweed() && slices.ContainsFunc(old, isNull) {
		if c.exempt == nil {
			c.exempt = map[uint64]bool{}
		}
		c.exempt[hash] = true
	}
	c.last = v.Key
	if !v.Marker && !c.exempt[hash] && !strings.HasSuffix(v.Key, "/") { // a server's listings may disagree on folders
		c.sum += hash
	}
}

// Confirms reports whether ListObjectsV2 finds the same keys as a finished listing. On MinIO, where that would double the pause of
// the writers, it only checks that the listing has reached the end.
func (b *Bucket) Confirms(ctx context.Context, listed Census) (bool, error) {
	second := Census{exempt: listed.exempt}
	if b.c.isMinIO() {
		second = listed
	}
	err := b.walk(ctx, currentQuery(second.last), func(v plan.Version) error {
		b.Count(&second, v)
		return nil
	})
	return second.sum == listed.sum, err
}

func isNull(v plan.Version) bool { return v.ID == plan.NullID }

func (c *Client) isMinIO() bool { return strings.HasPrefix(c.server, "MinIO") }
