package standby

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"catena/chain/tablet"
	"catena/cmd/internal/replicate/waiting"
	"catena/s3api/bucketsetting"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/route"
)

// This file defines the catalog, and reads it at the source. The source sends the items whose digests differ from the standby's, so
// an item must encode to the same bytes as long as it does not change.

// catalog is all that a standby gets besides versions: buckets with their settings, identities, named keys and targets. It has the
// JSON of each item by name.
type catalog map[string][]byte

// The names of items begin with one of these.
const (
	bucketItem = "bucket/"
	entityItem = "entity/"
	keyItem    = "key/"
	targetItem = "target/"
)

// itemName has no space, because that separates the parts of a catalogEntry.
var itemName = regexp.MustCompile(`^(bucket|entity|key|target)/[\w./-]{1,300}$`)

// maxItem leaves room for the sealing in a record.
const maxItem = 700 << 10

// bucket is the item of a bucket. Its name and its date identify it at both sites.
type bucket struct {
	Name       string            `json:"name"`
	Created    int64             `json:"created"`
	Owner      string            `json:"owner"`
	Region     string            `json:"region,omitempty"`
	Versioning tablet.Versioning `json:"versioning,omitempty"`
	Lock       tablet.BucketLock `json:"lock,omitzero"`
	IsLenient  bool              `json:"lenient,omitempty"`
	Quota      int64             `json:"quota,omitempty"`
	Settings   map[string][]byte `json:"settings,omitempty"`
}

// namedKey is the item of a named key. Each site has its own key material.
type namedKey struct {
	kms.Key
	IsDisabled bool `json:"disabled,omitempty"`
}

func (c catalog) add(name string, item any) (err error) {
	c[name], err = json.Marshal(item)
	return err
}

func digestOf(item []byte) string {
	sum := sha256.Sum256(item)
	return hex.EncodeToString(sum[:16])
}

func (c catalog) digests() map[string]string {
	digests := make(map[string]string, len(c))
	for name, item := range c {
		digests[name] = digestOf(item)
	}
	return digests
}

// totalDigest returns the digest of a whole catalog.
func totalDigest(digests map[string]string) string {
	text, _ := json.Marshal(digests) // it sorts the names, and cannot fail for strings
	return digestOf(text)
}

// decodedCatalog is a decoded catalog.
type decodedCatalog struct {
	buckets  map[string]*bucket
	entities []iam.Portable
	keys     []namedKey
	targets  []waiting.Target
}

// decode skips the items that are malformed.
func (c catalog) decode(p *problems) decodedCatalog {
	out := decodedCatalog{buckets: map[string]*bucket{}}
	for _, name := range slices.Sorted(maps.Keys(c)) {
		var b bucket
		var e iam.Portable
		var k namedKey
		var t waiting.Target
		switch item := c[name]; {
		case strings.HasPrefix(name, bucketItem) && json.Unmarshal(item, &b) == nil && name == bucketItem+b.Name && b.isValid():
			out.buckets[b.Name] = &b
		case strings.HasPrefix(name, entityItem) && json.Unmarshal(item, &e) == nil && name == entityItem+e.ID:
			out.entities = append(out.entities, e)
		case strings.HasPrefix(name, keyItem) && json.Unmarshal(item, &k) == nil && name == keyItem+k.Account+"/"+k.Name:
			out.keys = append(out.keys, k)
		case strings.HasPrefix(name, targetItem) && json.Unmarshal(item, &t) == nil && t.Name() != "" && name == targetItem+digestOf([]byte(t.Name())):
			out.targets = append(out.targets, t)
		default:
			p.add("the description of %s is malformed", name) // the decoder's error may quote a secret
		}
	}
	return out
}

func (b *bucket) isValid() bool {
	return route.ValidBucketName(b.Name) == nil && b.Created != 0 && b.Owner != ""
}

// addBucket leaves out the largest settings until the item fits, so that one bucket cannot hold up the whole catalog.
func (c catalog) addBucket(b *bucket, found *problems) error {
	bySize := func(x, y string) int { return len(b.Settings[x]) - len(b.Settings[y]) }
	for {
		if err := c.add(bucketItem+b.Name, b); err != nil || len(c[bucketItem+b.Name]) <= maxItem || len(b.Settings) == 0 {
			return err
		}
		largest := slices.MaxFunc(slices.Sorted(maps.Keys(b.Settings)), bySize)
		found.add("bucket %s: the standby lacks its setting %q, which is too large with %d bytes: shorten or remove it", b.Name, largest, len(b.Settings[largest]))
		delete(b.Settings, largest)
	}
}

// readCatalog returns the catalog of this site. records has its buckets. Applications may use the admin credentials, so unless
// admin is zero, it is added as a key that is limited to S3.
func (s *Service) readCatalog(ctx context.Context, out *outbound, admin iam.Key, records map[string]tablet.Record, found *problems) (catalog, error) {
	c := catalog{}
	snapshot, err := s.cfg.Directory.Latest(ctx) // read after the buckets, so that it has the owner of each
	if err != nil {
		return nil, err
	}
	for _, e := range snapshot.Export() {
		isFirst := snapshot.IsFirstAccount(e.Account)
		switch {
		case isPairingUser(&e.Entity), isFirst && out.WithholdsFirstAccount && e.Kind != iam.KindAccount:
			continue
		case isFirst && out.WithholdsFirstAccount:
			e.Entity.Keys, e.Secrets = nil, nil
		case isFirst && e.Kind == iam.KindAccount && admin.ID != "" && e.Entity.KeyIndex(admin.ID) < 0:
			e.Entity.Keys = append(e.Entity.Keys, iam.AccessKey{ID: admin.ID, Created: e.Entity.Created, Active: true})
			limitKeys(&e.Entity, []string{admin.ID})
			e.Secrets[admin.ID] = admin.Secret
		}
		e.Revision = ""
		if err := c.add(entityItem+e.ID, e); err != nil {
			return nil, err
		}
	}
	keys, err := s.cfg.Keyring.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		if err := c.add(keyItem+k.Account+"/"+k.Name, namedKey{k.Key, k.Disabled}); err != nil {
			return nil, err
		}
	}
	for name, rec := range records {
		b, err := s.describeBucket(ctx, name, &rec)
		if err != nil {
			return nil, fmt.Errorf("bucket %s: %w", name, err)
		}
		if err := c.addBucket(b, found); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (s *Service) describeBucket(ctx context.Context, name string, rec *tablet.Record) (*bucket, error) {
	b := &bucket{
		Name: name, Created: rec.Created, Owner: rec.Owner, Region: rec.Region, Versioning: rec.Versioning, Lock: rec.Lock,
		IsLenient: rec.Leniency == tablet.Lenient, Settings: map[string][]byte{},
	}
	_, b.Quota = s.cfg.Directory.SpaceLimits(rec.Owner, name)
	for _, setting := range bucketsetting.StandbyWrites() {
		stored, err := s.cfg.Backend.Setting(ctx, name, setting.Name)
		if err != nil {
			return nil, err
		}
		if len(stored.Value) > 0 {
			b.Settings[setting.Name] = stored.Value
		}
	}
	return b, nil
}
