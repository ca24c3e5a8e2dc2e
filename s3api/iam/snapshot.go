package iam

import (
	"iter"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/google/btree"

	"catena/s3api/objects"
)

// Snapshot is the directory at one sequence number. It is immutable once it is published.
// Successive snapshots share most of their memory, so a change costs O(log n).
type Snapshot struct {
	dir *Directory
	seq uint64

	cloneMu sync.Mutex // serializes index.Clone; concurrent reads are safe
	index   *btree.BTreeG[indexEntry]
	damaged int
	// loadedWith are the keys at the last full load. Later ones may open what counts as damaged.
	loadedWith *configuredKeys

	logins loginCache
}

// indexEntry holds an entity or a counter. The keys are:
//
//	id/ID                          the entity with this id
//	key/ACCESSKEY\x00ID            the owner of this key
//	name/KIND/ACCOUNT/NAME         the entity with this name in lower case
//	ref/ID/ACCOUNT/KIND/NAME       a member of the group, or a holder of the policy, with this id
//	duplicate/NAMEKEY\x00ID        an entity that has lost this name key to a newer one
//	people/ACCOUNT/ID              the user of a person, or a group that admits people
//	person/SUBJECT\x00ID           the user of a person; SUBJECT includes the account and the provider
//	dn/ACCOUNT/DN\x00ID            the user of a person with this DN in lower case
//	admits/ACCOUNT/GROUP\x00ID     a group whose members are the people in this group of a provider
//	count/PREFIX                   the number of keys with this namePrefix or refPrefix
//	bytes/ACCOUNT                  the size of the account's records
//	parsed/ACCOUNT                 the size of its parsed policies
type indexEntry struct {
	key    string
	entity *Entity
	count  int
}

func namePrefix(kind Kind, account string) string {
	if kind == KindAccount {
		account = "" // names of accounts are unique in the cluster
	}
	return "name/" + string(kind) + "/" + account + "/"
}

func refPrefix(id, account string) string { return "ref/" + id + "/" + account + "/" }

// newSnapshot returns the snapshot of a directory without records.
func newSnapshot(d *Directory) *Snapshot {
	s := &Snapshot{dir: d, loadedWith: d.keys.Load(), index: btree.NewG(16, func(a, b indexEntry) bool { return a.key < b.key })}
	s.reindex(d.first, +1)
	for _, e := range builtinPolicies {
		s.reindex(e, +1)
	}
	return s
}

func (s *Snapshot) clone() *Snapshot {
	s.cloneMu.Lock()
	defer s.cloneMu.Unlock()
	return &Snapshot{dir: s.dir, seq: s.seq, index: s.index.Clone(), damaged: s.damaged, loadedWith: s.loadedWith}
}

func (s *Snapshot) get(key string) indexEntry {
	entry, _ := s.index.Get(indexEntry{key: key})
	return entry
}

// ByID returns the entity with the given id, or nil.
func (s *Snapshot) ByID(id string) *Entity { return s.get("id/" + id).entity }

// Lost returns a placeholder for a group or policy that has no record although the account refers to it, and otherwise nil.
// A salvage can leave such references. The placeholder's name is its id.
func (s *Snapshot) Lost(kind Kind, account, id string) *Entity {
	if s.ByID(id) != nil || !strings.HasPrefix(id, kinds[kind].idPrefix) || s.CountReferrers(id, account) == 0 {
		return nil
	}
	return &Entity{Kind: kind, Account: account, ID: id, Name: id, Path: "/", placeholder: true}
}

// ByName returns the entity with the given name, ignoring case, or nil.
func (s *Snapshot) ByName(kind Kind, account, name string) *Entity {
	return s.get(namePrefix(kind, account) + strings.ToLower(name)).entity
}

// ByARN returns the entity with exactly this ARN, or nil.
func (s *Snapshot) ByARN(arn string) *Entity {
	named := ParseARN(arn)
	if named == nil {
		return nil
	}
	if named.Kind == KindAccount {
		return s.ByID(named.Account)
	}
	if e := s.ByName(named.Kind, named.Account, named.Name); e != nil && e.ARN() == arn {
		return e
	}
	return nil
}

// ByKey returns the user or account that owns an access key, or nil. A salvage can leave a chosen id with several owners.
// It then works for none of them.
func (s *Snapshot) ByKey(accessKey string) *Entity {
	if owner, n := s.keyOwners(accessKey); n == 1 {
		return owner
	}
	return nil
}

// keyOwners returns one of the owners of an access key, and their number.
func (s *Snapshot) keyOwners(accessKey string) (owner *Entity, n int) {
	if s.IsConfiguredKey(accessKey) {
		return s.ByID(s.dir.first.ID), 1
	}
	for _, owner = range s.scan(keyPrefix(accessKey), "") {
		n++
	}
	return owner, n
}

func keyPrefix(accessKey string) string { return "key/" + accessKey + "\x00" }

// List returns an account's entities of one kind, sorted by name and ignoring case. Each comes
// with a marker. The list begins after the given marker, which may be empty.
func (s *Snapshot) List(kind Kind, account, after string) iter.Seq2[string, *Entity] {
	return s.scan(namePrefix(kind, account), after)
}

// Referrers is like List for the members of a group, or the entities that a policy is attached to.
func (s *Snapshot) Referrers(id, account, after string) iter.Seq2[string, *Entity] {
	return s.scan(refPrefix(id, account), after)
}

// CountReferrers returns the number of entities that Referrers lists.
func (s *Snapshot) CountReferrers(id, account string) int {
	return s.get("count/" + refPrefix(id, account)).count
}

// Count returns how many entities of a kind an account has.
func (s *Snapshot) Count(kind Kind, account string) int {
	return s.get("count/" + namePrefix(kind, account)).count
}

func (s *Snapshot) scan(prefix, after string) iter.Seq2[string, *Entity] {
	return func(yield func(string, *Entity) bool) {
		s.index.AscendGreaterOrEqual(indexEntry{key: prefix + after + "\x00"}, func(entry indexEntry) bool {
			marker, ok := strings.CutPrefix(entry.key, prefix)
			return ok && yield(marker, entry.entity)
		})
	}
}

// apply replaces or deletes a record in a snapshot that is not yet published.
func (s *Snapshot) apply(r objects.Record) {
	old := s.ByID(path.Base(r.Name))
	if old != nil {
		s.reindex(old, -1)
	}
	if len(r.Value) == 0 {
		return
	}
	e := decodeEntity(r)
	if e.damage != nil {
		s.logDamage(e, e.damage)
	}
	if first := s.dir.first; e.ID == first.ID {
		// The configuration defines the first account, so its root can still enable keys after damage.
		e.Name, e.Canonical, e.placeholder, e.policies = first.Name, first.Canonical, false, nil
	}
	e.lostKeys = s.findLostKeys(e, old)
	s.reindex(s.claimName(e), +1)
}

func (s *Snapshot) logDamage(e *Entity, err error) {
	s.dir.cfg.Logger.Error("identity record is damaged", "record", e.recordName(), "err", err)
}

// findLostKeys returns the ids of the keys that cannot be decrypted. It logs those that are new since old, which may be nil.
func (s *Snapshot) findLostKeys(e, old *Entity) (ids []string) {
	for _, k := range e.Keys {
		_, _, err := s.dir.openSecret(e, &k)
		if err == nil {
			continue
		}
		ids = append(ids, k.ID)
		if old == nil || !slices.Contains(old.lostKeys, k.ID) {
			s.dir.cfg.Logger.Error("cannot decrypt access key", "access_key", k.ID, "owner", e.Name, "account", e.Account)
		}
	}
	return ids
}

// reindex adds an entity to all indexes and counters if sign is +1, and removes it if sign is -1.
func (s *Snapshot) reindex(e *Entity, sign int) {
	name := strings.ToLower(e.Name)
	keys := []string{"id/" + e.ID, namePrefix(e.Kind, e.Account) + name}
	if e.original != nil {
		keys = append(keys, duplicatePrefix(e.original)+e.ID)
	}
	keys = append(keys, e.personKeys()...)
	for _, k := range e.Keys {
		keys = append(keys, keyPrefix(k.ID)+e.ID)
	}
	for _, id := range slices.Concat(e.Groups, e.Attached) {
		keys = append(keys, refPrefix(id, e.Account)+string(e.Kind)+"/"+name)
		s.add("count/"+refPrefix(id, e.Account), sign)
	}
	joined := strings.Join(keys, "") // one object for the garbage collector to mark
	for _, key := range keys {
		key, joined = joined[:len(key)], joined[len(key):]
		if sign > 0 {
			s.index.ReplaceOrInsert(indexEntry{key: key, entity: e})
		} else {
			s.index.Delete(indexEntry{key: key})
		}
	}
	s.add("count/"+namePrefix(e.Kind, e.Account), sign)
	s.add("bytes/"+e.Account, sign*e.size)
	s.add("parsed/"+e.Account, sign*e.parsedSize)
	if e.damage != nil || len(e.lostKeys) > 0 {
		s.damaged += sign
	}
}

func (s *Snapshot) add(counter string, n int) {
	entry := indexEntry{key: counter, count: s.get(counter).count + n}
	if entry.count == 0 {
		s.index.Delete(entry)
	} else {
		s.index.ReplaceOrInsert(entry)
	}
}
