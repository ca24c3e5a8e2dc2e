package standby

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/iam"
	"catena/s3api/objects"
)

// This file lists what applying a catalog would change in this site's identities, keys and bucket settings. A dry run of a
// promotion prints that list. A site that becomes a standby with data of its own records it, because it keeps hidden objects, but
// not the identities and settings that its source replaces.

// maxChanges keeps a list of changes within the size of a record.
const maxChanges = 2000

// catalogItem is a bucket, an entity, an access key or a named key, reduced to what is compared.
type catalogItem struct {
	adminapi.SiteChange
	created    time.Time
	isDisabled bool
	// digest covers all else that decides about access.
	digest string
}

// catalogItems has the items of one side by their ids.
type catalogItems map[string]catalogItem

func (all catalogItems) add(kind, id, name string, created time.Time, isDisabled bool, state ...any) {
	text, _ := json.Marshal(state) // it was decoded from JSON
	all[kind+" "+id] = catalogItem{adminapi.SiteChange{Kind: kind, Name: name}, created, isDisabled, digestOf(text)}
}

func (all catalogItems) addEntities(entities map[string]iam.Portable) {
	for id, p := range entities {
		e, account := p.Entity, entities[p.Account].Entity
		name := e.Name
		if p.Kind != iam.KindAccount {
			name += " in the account " + account.Name
		}
		for _, k := range e.Keys {
			all.add("key", k.ID, k.ID+" of "+name, k.Created, !k.IsActive(account.Generation), id, k.KeyOptions, p.Secrets[k.ID])
		}
		isDisabled := e.Disabled || p.Kind == iam.KindRole && e.Generation != account.Generation
		e.Keys, e.Disabled, e.Generation, e.Site = nil, false, "", iam.Site{}
		all.add(string(p.Kind), id, name, e.Created, isDisabled, e)
	}
}

func (a *applier) addBucketItem(all catalogItems, b *bucket) {
	access := a.mapAccess(b.Settings[objects.AccessSetting])
	delete(b.Settings, objects.AccessSetting)
	all.add("bucket", hiddenName(b.Name, b.Created), b.Name, millis(b.Created), false, b.Lock, access, fmt.Sprint(b.Settings))
}

// readBeforeAndAfter returns the items of this site, now and as they would be after a catalog has been applied.
func (a *applier) readBeforeAndAfter(ctx context.Context, want decodedCatalog) (before, after catalogItems, _ error) {
	before, after = catalogItems{}, catalogItems{}
	snapshot, err := a.cfg.Directory.Latest(ctx)
	if err != nil {
		return nil, nil, err
	}
	entities := map[string]iam.Portable{}
	for _, e := range snapshot.Export() {
		entities[e.ID] = e
	}
	before.addEntities(entities)
	for _, c := range a.planIdentities(snapshot, want.entities) {
		entities[c.ID] = c.Portable
		if c.IsRemoval {
			delete(entities, c.ID)
		}
	}
	after.addEntities(entities)

	keys, err := a.cfg.Keyring.List(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, k := range keys { // no named key is ever deleted
		isDisabled := k.Disabled
		for _, w := range want.keys {
			if w.Name == k.Name && a.mapping().ID(w.Account) == k.Account && a.followsSource(k.Account) {
				isDisabled = w.IsDisabled
			}
		}
		before.add("KMS key", k.Account+"/"+k.Name, k.Name, time.Time{}, k.Disabled)
		after.add("KMS key", k.Account+"/"+k.Name, k.Name, time.Time{}, isDisabled)
	}

	records, err := a.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return nil, nil, err
	}
	for name, rec := range records {
		if isDeletedBucket(name) {
			continue
		}
		b, err := a.describeBucket(ctx, name, &rec)
		if err != nil {
			return nil, nil, fmt.Errorf("bucket %s: %w", name, err)
		}
		a.addBucketItem(before, b)
	}
	for _, b := range want.buckets {
		a.addBucketItem(after, b)
	}
	return before, after, nil
}

// differences returns what applying a catalog would change, as far as isWanted selects it. What grants access comes first.
func (a *applier) differences(ctx context.Context, c catalog, isWanted func(catalogItem) bool) (changes []adminapi.SiteChange, _ error) {
	before, after, err := a.readBeforeAndAfter(ctx, c.decode(new(problems)))
	if err != nil {
		return nil, err
	}
	add := func(it catalogItem, effect string) {
		if it.Effect = effect; isWanted(it) {
			changes = append(changes, it.SiteChange)
		}
	}
	for id, it := range after {
		switch old, exists := before[id]; {
		case !exists:
			add(it, adminapi.EffectReturns)
		case old.isDisabled && !it.isDisabled:
			add(it, adminapi.EffectEnabled)
		case old.digest != it.digest:
			add(it, adminapi.EffectDiffers)
		case it.isDisabled && !old.isDisabled:
			add(it, adminapi.EffectDisabled)
		}
		delete(before, id)
	}
	for _, it := range before {
		add(it, adminapi.EffectGoes)
	}
	order := []string{adminapi.EffectEnabled, adminapi.EffectReturns, adminapi.EffectDiffers, adminapi.EffectDisabled, adminapi.EffectGoes}
	slices.SortFunc(changes, func(x, y adminapi.SiteChange) int {
		return cmp.Or(slices.Index(order, x.Effect)-slices.Index(order, y.Effect), cmp.Compare(x.String(), y.String()))
	})
	return changes, nil
}

func limitChanges(all []adminapi.SiteChange) []adminapi.SiteChange {
	if len(all) <= maxChanges {
		return all
	}
	return append(all[:maxChanges], adminapi.SiteChange{Kind: "list", Name: "of changes", Effect: adminapi.EffectTruncated})
}

// mayUndoChanges reports whether the next catalog can replace identities and settings that its source has never had.
func (in *inbound) mayUndoChanges() bool { return in.HadData && !in.hasCatalog() && !in.HasHandedOver }

// recordUndoneChanges runs before the first catalog is applied at a site that was in use. That catalog undoes the changes that only
// this site had, such as the revocation of a key, so they are recorded for the operator. It leaves out what was probably changed at
// the source. promoted is when the source began to accept changes of its own, or zero.
func (a *applier) recordUndoneChanges(ctx context.Context, c catalog, promoted time.Time) error {
	if !a.in.mayUndoChanges() {
		return nil
	}
	changes, err := a.differences(ctx, c, func(it catalogItem) bool {
		switch it.Effect {
		case adminapi.EffectReturns:
			// The source's first account always arrives, and grants nothing by itself. Earlier admin credentials count like any key:
			// a switch has kept them here, so they return only if the operator has revoked them.
			isExpected := it.Kind == string(iam.KindAccount)
			isNewAtSource := !promoted.IsZero() && it.created.After(promoted)
			return !isExpected && !isNewAtSource
		case adminapi.EffectGoes: // the source knew an older item, and has deleted it. Dates have whole seconds
			return it.Kind != "bucket" && !it.created.Before(a.in.SourceHasUpTo.Truncate(time.Second))
		}
		return it.Effect != adminapi.EffectDisabled
	})
	if err != nil || len(changes) == 0 {
		return err
	}
	earlier, err := a.readUndoneChanges(ctx) // an interrupted attempt has applied some of them
	if err != nil {
		return err
	}
	earlier = slices.DeleteFunc(earlier, func(e adminapi.SiteChange) bool { return slices.Contains(changes, e) })
	return undoneRecord.write(ctx, a.sourceRecords, new(limitChanges(append(changes, earlier...))))
}

func (s *Service) readUndoneChanges(ctx context.Context) ([]adminapi.SiteChange, error) {
	all, err := undoneRecord.readIntact(ctx, s.records)
	if all == nil {
		return nil, err
	}
	return *all, nil
}
