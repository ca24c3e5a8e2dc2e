package standby

import (
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/replica"
	"catena/s3api/iam"
	"catena/s3api/kms"
)

const (
	allowAll     = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`
	forgedSecret = "secret-of-the-intruder"
)

// intruder has the key of a pairing, and sends what it likes in place of the source.
type intruder struct {
	*sender
	t *testing.T
	// catalog starts as the true one of the source.
	catalog catalog
}

// pairWith is like follow, but with the terms of the standby's operator.
func (s *site) pairWith(source *site, keep time.Duration, takeOver bool) adminapi.StandbyKeys {
	s.t.Helper()
	q := adminapi.AcceptSource{Source: source.status().Identity, KeepSeconds: int64(keep / time.Second), TakeOver: takeOver}
	keys, err := s.Accept(s.t.Context(), q)
	require.NoError(s.t, err)
	require.NoError(s.t, source.Pair(s.t.Context(), adminapi.Pairing{Endpoint: s.endpoint, Keys: keys}))
	s.awaitCopy(source)
	return keys
}

// breakIn takes over the sender of a source that has run a round.
func (s *site) breakIn() *intruder {
	records, err := s.cfg.Backend.AllBuckets(s.t.Context())
	require.NoError(s.t, err)
	c, err := s.readCatalog(s.t.Context(), &s.sender.connected, s.admin, records, new(problems))
	require.NoError(s.t, err)
	return &intruder{sender: s.sender, t: s.t, catalog: c}
}

// forge adds an entity to the catalog, with all rights and with more access keys.
func (x *intruder) forge(e *iam.Entity, accessKeys ...string) {
	p := iam.Portable{Kind: e.Kind, Account: e.Account, ID: e.ID, Entity: *e.Clone(), Secrets: map[string]string{}}
	if e.Kind == iam.KindUser {
		p.Entity.Inline = map[string]string{"all": allowAll}
	}
	for _, id := range accessKeys {
		p.Entity.Keys = append(p.Entity.Keys, iam.AccessKey{ID: id, Created: now(), Active: true})
		p.Secrets[id] = forgedSecret
	}
	require.NoError(x.t, x.catalog.add(entityItem+e.ID, p))
}

// send has the standby put the catalog into effect.
func (x *intruder) send() {
	x.t.Helper()
	ctx := x.t.Context()
	reply, err := x.client.Call(ctx, replica.OpDigests, replica.Call{})
	require.NoError(x.t, err)
	items := catalog{}
	for name := range reply.Digests {
		items[name] = nil
	}
	maps.Copy(items, x.catalog)
	require.NoError(x.t, x.sendItems(ctx, items))
	_, err = x.client.Call(ctx, replica.OpApply, replica.Call{Digest: totalDigest(x.catalog.digests())})
	require.NoError(x.t, err)
}

func (s *site) identities() *iam.Snapshot {
	snapshot, err := s.cfg.Directory.Latest(s.t.Context())
	require.NoError(s.t, err)
	return snapshot
}

// firstAccount returns the entities of the first account, with their secrets.
func (s *site) firstAccount() (texts []string) {
	snapshot := s.identities()
	for _, e := range snapshot.Export() {
		if snapshot.IsFirstAccount(e.Account) {
			e.Revision = ""
			text, err := json.Marshal(e)
			require.NoError(s.t, err)
			texts = append(texts, string(text))
		}
	}
	return texts
}

// secretOf returns "" for an access key that does not work.
func (s *site) secretOf(accessKey string) string {
	s.identities() // Lookup uses the cached snapshot
	credential, err := s.cfg.Directory.Lookup(accessKey, "")
	if err != nil {
		return ""
	}
	return credential.SecretKey
}

// sweepNow frees what is due, and returns what the site still keeps.
func (s *site) sweepNow() (kept adminapi.KeptPage) {
	s.t.Helper()
	in, err := inboundRecord.read(s.t.Context(), s.records)
	require.NoError(s.t, err)
	require.NoError(s.t, s.sweep(s.t.Context(), in))
	for q := (adminapi.KeptRequest{Action: adminapi.ListKept}); ; {
		page, err := s.Kept(s.t.Context(), q)
		require.NoError(s.t, err)
		kept.Versions = append(kept.Versions, page.Versions...)
		kept.Buckets = append(kept.Buckets, page.Buckets...)
		q.After = page.Next
		if q.After.Bucket == "" {
			return kept
		}
	}
}

func newUser(account, path, name string) *iam.Entity {
	return iam.NewEntity(iam.KindUser, account, path, name, now())
}

func TestAForgedCatalogLeavesTheFirstAccountAlone(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	theirs, first := iam.AccountID(a.cfg.FirstAccount), iam.AccountID(b.cfg.FirstAccount)
	changed, moved := b.addUser("changed"), b.addUser("moved")
	b.addUser("omitted")
	pairing := b.pairWith(a, time.Hour, false)
	want, snapshot := b.firstAccount(), b.identities()

	x := a.breakIn()
	x.forge(snapshot.ByID(first), "forged-root")
	x.forge(newUser(first, "/", "newcomer"), "forged-newcomer")
	x.forge(snapshot.ByKey(changed.ID), "forged-changed")
	x.forge(snapshot.ByKey(pairing.AccessKey), "forged-pairing")
	// The import of an id that another account has fails, and the standby then tries to remove its owner.
	twin := newUser(theirs, "/", "twin")
	twin.ID = snapshot.ByKey(moved.ID).ID
	x.forge(twin, "forged-twin")
	x.forge(newUser(theirs, "/", "ordinary"), "ordinary-key", b.admin.ID)
	key := kms.Key{Account: first, Name: "forged"}
	require.NoError(t, x.catalog.add(keyItem+first+"/"+key.Name, namedKey{Key: key}))
	x.send()

	requireUnharmed := func() {
		t.Helper()
		require.Equal(t, want, b.firstAccount())
		require.Equal(t, b.admin.Secret, b.secretOf(b.admin.ID))
		require.Equal(t, forgedSecret, b.secretOf("ordinary-key"), "the catalog has not taken effect")
		keys, err := b.cfg.Keyring.List(t.Context())
		require.NoError(t, err)
		for _, k := range keys {
			require.NotEqual(t, key, k.Key)
		}
	}
	requireUnharmed()
	b.promote(adminapi.PromoteRequest{}) // it applies the catalog again
	requireUnharmed()
}

// With --take-over the source decides about the first account, so only the admin credentials and the pairing are the standby's own.
func TestAForgedCatalogLeavesTheAdminCredentialsAndThePairingAlone(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	theirs := iam.AccountID(a.cfg.FirstAccount)
	pairing := b.pairWith(a, time.Hour, true)
	want := b.identities().ByKey(pairing.AccessKey)

	x := a.breakIn()
	x.forge(a.identities().ByID(theirs), "ordinary-key", b.admin.ID)
	x.forge(newUser(theirs, pairingPath, "second-source"), "forged-source")
	twin := newUser(theirs, "/", "twin")
	twin.ID = want.ID
	x.forge(twin, "forged-twin")
	x.send()

	requireUnharmed := func() {
		t.Helper()
		require.Equal(t, b.admin.Secret, b.secretOf(b.admin.ID))
		require.Equal(t, want, b.identities().ByID(want.ID))
		require.Empty(t, b.secretOf("forged-source"))
		require.Empty(t, b.secretOf("forged-twin"))
		require.Equal(t, forgedSecret, b.secretOf("ordinary-key"), "the catalog has not taken effect")
	}
	requireUnharmed()
	b.promote(adminapi.PromoteRequest{})
	requireUnharmed()
}

func TestABucketThatTheCatalogOmitsIsKeptWithItsObjects(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	a.fill("data", "one", "two")
	pairing := b.pairWith(a, time.Hour, false)
	time.Sleep(2 * time.Millisecond)
	before := now()
	time.Sleep(2 * time.Millisecond)

	x := a.breakIn()
	for _, k := range []iam.Key{a.admin, {ID: pairing.AccessKey, Secret: pairing.SecretKey}} {
		migration := &imports.Client{Endpoint: b.endpoint, AccessKey: k.ID, SecretKey: k.Secret, Transport: &http.Transport{DisableKeepAlives: true}}
		require.Equal(t, "AccessDenied", imports.CodeOf(migration.Abandon(t.Context(), "data")))
	}
	delete(x.catalog, bucketItem+"data")
	x.send()
	kept := b.sweepNow()
	require.Len(t, kept.Buckets, 1)
	require.Equal(t, []string{"one", "two"}, b.keys(kept.Buckets[0].Name))

	b.promote(adminapi.PromoteRequest{At: before})
	require.Equal(t, []string{"one", "two"}, b.keys("data"))
}

func TestPairingAgainShortensTheTimeToKeepOnlyWithConsent(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	a.fill("data", "key")
	a.fill("hidden")
	b.pairWith(a, time.Hour, false)
	require.NoError(t, a.s3.RemoveBucket(t.Context(), "hidden"))
	b.awaitCopy(a)
	requireAnHour := func(keys adminapi.StandbyKeys) {
		t.Helper()
		require.Contains(t, strings.Join(keys.Notes, "\n"), "--shorten-keep")
		require.EqualValues(t, 3600, b.status().Standby.KeepSeconds)
		records, err := b.cfg.Backend.AllBuckets(t.Context())
		require.NoError(t, err)
		require.Len(t, records, 2)
		for name, rec := range records {
			require.Equal(t, time.Hour.Milliseconds(), rec.Migration.Keep, name)
		}
	}

	requireAnHour(b.pairWith(a, time.Second, false))
	a.remove("data", "key")
	b.awaitCopy(a)
	kept := b.sweepNow()
	require.Len(t, kept.Versions, 1)
	require.Equal(t, time.Hour, kept.Versions[0].Expires.Sub(kept.Versions[0].Removed))

	// A promotion can still be corrected, so a new pairing after it inherits the time.
	b.promote(adminapi.PromoteRequest{})
	keys, err := b.accept(a.status().Identity, true)
	require.NoError(t, err)
	requireAnHour(keys)

	_, err = b.Accept(t.Context(), adminapi.AcceptSource{Source: a.status().Identity, KeepSeconds: 60, ShortenKeep: true})
	require.NoError(t, err)
	require.EqualValues(t, 60, b.status().Standby.KeepSeconds)
	rec, err := b.cfg.Backend.BucketRecord(t.Context(), "data")
	require.NoError(t, err)
	require.Equal(t, time.Minute.Milliseconds(), rec.Migration.Keep)
}
