package operator

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/base/input/inputtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/manage/provision"
	"catena/cmd/internal/node/wiring"
	"catena/cmd/internal/secrets/keyring"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/s3test/model"
	"catena/s3api/sigv4"
)

// provisioned is the admin API of a gateway with the real IAM, and an applier for it.
type provisioned struct {
	provision.Applier
	t        *testing.T
	dir      *iam.Directory
	account  string
	upgraded bool
}

func newProvisioned(t *testing.T) *provisioned {
	ring := keyring.New(keyring.Config{IsShared: func() bool { return true }, Dirs: func() []string { return nil }})
	p := &provisioned{t: t, account: iam.AccountID(ring.FirstAccount()), upgraded: true}
	var err error
	p.dir, err = iam.New(iam.Config{
		Records: model.New(model.Config{}), MasterKey: [32]byte{1}, KeyOptionsAllowed: func() bool { return p.upgraded },
		PeopleAllowed: func() bool { return p.upgraded },
		Root:          sigv4.Credential{SecretKey: "root-secret", Principal: sigv4.Principal{AccessKey: "root", ID: ring.FirstAccount()}},
	})
	require.NoError(t, err)
	service, err := query.New(query.Config{Directory: p.dir})
	require.NoError(t, err)
	srv := &Server{System: wiring.New(wiring.Config{}), Keys: ring, Access: new(atomic.Pointer[Access])}
	srv.Config.Roles = chain.RoleGateway
	srv.Access.Store(&Access{Directory: p.dir, Query: service})
	o := &Operator{}
	o.SetServer(srv)
	api, err := listener.NewAPI(listener.APIConfig{Handlers: o.Handlers(), Credentials: sigv4.Static{}, Now: time.Now, Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	p.Applier = provision.Applier{
		Call: func(ctx context.Context, request func(context.Context, adminapi.Client) error) error {
			return request(ctx, api.Direct(adminapi.Caller{}))
		},
		Changed: func(provision.Change) {},
		Warn:    func(message string) { t.Errorf("warning: %s", message) },
	}
	return p
}

func (p *provisioned) file(text string) provision.File {
	path := filepath.Join(p.t.TempDir(), "store.yaml")
	require.NoError(p.t, os.WriteFile(path, []byte(text), 0o600))
	f, err := provision.Read(path, nil)
	require.NoError(p.t, err)
	return f
}

func (p *provisioned) latest() *iam.Snapshot {
	s, err := p.dir.Latest(p.t.Context())
	require.NoError(p.t, err)
	return s
}

// fill adds entities until the account has room for only one more.
func (p *provisioned) fill(kind iam.Kind) {
	for p.latest().Count(kind, p.account) < kind.Quota()-1 {
		require.NoError(p.t, p.dir.Update(p.t.Context(), nil, func(tx *iam.Tx) error {
			for range min(800, kind.Quota()-1-tx.Count(kind, p.account)) {
				e := iam.NewEntity(kind, p.account, "/", fmt.Sprint("old", tx.Count(kind, p.account)), time.Now())
				e.Versions, e.DefaultVersion = []iam.Version{{Number: 1, Document: documentOf(100)}}, 1
				require.NoError(p.t, tx.Put(e))
			}
			return nil
		}))
	}
}

// requireAccepted requires that the check and the real run accept a file.
func (p *provisioned) requireAccepted(text string) {
	p.t.Helper()
	f, before := p.file(text), p.latest()
	require.NoError(p.t, p.Check(p.t.Context(), f))
	require.Same(p.t, before, p.latest(), "the check has written")
	require.NoError(p.t, p.Apply(p.t.Context(), f))
	require.NotSame(p.t, before, p.latest())
}

// requireRefused requires that the check refuses one entry, and that the real run does so in the same words.
func (p *provisioned) requireRefused(text, reason string) {
	p.t.Helper()
	f, before := p.file(text), p.latest()
	checked := p.Check(p.t.Context(), f)
	require.ErrorContains(p.t, checked, reason)
	require.Same(p.t, before, p.latest(), "the check has written")
	applied := p.Apply(p.t.Context(), f)
	require.Error(p.t, applied)
	require.EqualError(p.t, checked, applied.Error()+"\nnothing was changed, because the server would refuse 1 of the entries")
}

// documentOf returns a policy with so many characters.
func documentOf(size int) string {
	const format = `{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::b/%s"}}`
	return fmt.Sprintf(format, strings.Repeat("x", size-len(format)+len("%s")))
}

func keysOf(n int, fields string) string {
	return "users: {name: ann, keys: [" + inputtest.Numbered("{access-key: key%d, secret-key: long-secret, "+fields+"},", n) + "]}"
}

// mostPresetBuckets returns for how many buckets two presets fit into the limit of inline policies.
func mostPresetBuckets() int {
	var buckets []string
	for len(iamclient.PresetDocument("readonly", "", buckets))+len(iamclient.PresetDocument("writeonly", "", buckets)) <= 10240 {
		buckets = append(buckets, fmt.Sprintf("bucket-%03d", len(buckets)))
	}
	return len(buckets) - 1
}

func TestCheckAgreesWithApplyAtEachLimit(t *testing.T) {
	longtest.Skip(t)
	policies := func(n int) string {
		return "policies:\n" + inputtest.Numbered("- {name: p%d, document: '"+documentOf(100)+"'}\n", n)
	}
	managed := func(size int) string { return "policies: {name: big, document: '" + documentOf(size) + "'}" }
	keyPolicy := func(size int) string { return keysOf(1, "policy: '"+documentOf(size)+"'") }
	for name, c := range map[string]struct {
		fill iam.Kind
		// text returns a file with n of something. most is the largest n that IAM accepts.
		text   func(n int) string
		most   int
		reason string
	}{
		"users":    {fill: iam.KindUser, text: func(n int) string { return "users:\n" + inputtest.Numbered("- name: u%d\n", n) }, most: 1, reason: "type user"},
		"policies": {fill: iam.KindPolicy, text: policies, most: 1, reason: "type policy"},
		"keys":     {text: func(n int) string { return keysOf(n, "") }, most: 200, reason: "AccessKeysPerUser"},
		"attached policies": {
			text: func(n int) string {
				return policies(n) + "users: {name: ann, policies: [" + inputtest.Numbered("p%d,", n) + "]}"
			},
			most: 20, reason: "PoliciesPerUser",
		},
		"size of a policy":       {text: managed, most: 64 << 10, reason: "PolicySize"},
		"size of a key's policy": {text: keyPolicy, most: 16 << 10, reason: "KeyPolicySize"},
		"size of a user":         {text: func(n int) string { return keysOf(n, "policy: '"+documentOf(16<<10)+"'") }, most: 11, reason: "would exceed"},
		"size of the presets": {
			text: func(n int) string {
				buckets := "[" + inputtest.Numbered("bucket-%03d,", n) + "]"
				return "users: {name: ann, readonly: " + buckets + ", writeonly: " + buckets + "}"
			},
			most: mostPresetBuckets(), reason: "UserPolicySize",
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, isInSteps := range []bool{false, true} {
				p := newProvisioned(t)
				if c.fill != "" {
					p.fill(c.fill)
				}
				if isInSteps { // what exists counts, but only once
					p.requireAccepted(c.text(c.most))
					require.NoError(t, p.Check(t.Context(), p.file(c.text(c.most))))
				}
				p.requireRefused(c.text(c.most+1), c.reason)
			}
		})
	}
}

func TestCheckCountsWhatTheFileOmits(t *testing.T) {
	p := newProvisioned(t)
	version := func(size int) string { return "policies: {name: big, document: '" + documentOf(size) + "'}" }
	p.requireAccepted(version(60_000))
	p.requireAccepted(version(60_001))
	p.requireAccepted(version(60_002))
	p.requireRefused(version(60_003), "would exceed") // the earlier versions fill the record

	for size := 100; size < 102+query.MaxPolicyVersions; size++ { // the oldest version makes room
		p.requireAccepted(strings.Replace(version(size), "big", "small", 1))
	}
	p.requireRefused(strings.Replace(version(100), "big", "SMALL", 1), "already exists")

	p.upgraded = false
	p.requireRefused(keysOf(1, ""), "catena upgrade")
}

func TestCheckCountsTheMemoryOfTheAccount(t *testing.T) {
	longtest.Skip(t)
	p, large := newProvisioned(t), strings.Repeat("x", 100_000)
	var err error
	for i := 0; err == nil; i++ {
		err = p.dir.Update(t.Context(), nil, func(tx *iam.Tx) error {
			e := iam.NewEntity(iam.KindGroup, p.account, "/", fmt.Sprint("g", i), time.Now())
			e.Description = large
			return tx.Put(e)
		})
	}
	p.requireRefused("policies: {name: big, document: '"+documentOf(60_000)+"'}", "bytes of memory")
}

func TestCheckCountsTheQuotasOfBuckets(t *testing.T) {
	p := newProvisioned(t)
	require.NoError(t, p.dir.Update(t.Context(), nil, func(tx *iam.Tx) error {
		account := tx.ByID(p.account).Clone()
		for i := range 1999 {
			account.BucketQuotas[fmt.Sprint("old", i)] = 1
		}
		return tx.Put(account)
	}))
	const fitting = "buckets:\n- {name: old1, quota: 1GB}\n- {name: last, quota: 1GB}\n"
	require.NoError(t, p.Check(t.Context(), p.file(fitting)))
	require.ErrorContains(t, p.Check(t.Context(), p.file(fitting+"- {name: more, quota: 1GB}")), "bucket more: LimitExceeded")
}

func TestCheckIgnoresALostRace(t *testing.T) {
	other := newProvisioned(t)
	f, p := other.file("users: {name: ann}"), other.Applier
	calls := 0
	p.Call = func(ctx context.Context, request func(context.Context, adminapi.Client) error) error {
		calls++
		if calls == 2 { // between the read of the user and the rehearsal
			require.NoError(t, other.Apply(ctx, f))
		}
		return other.Call(ctx, request)
	}
	require.NoError(t, p.Check(t.Context(), f))
	require.Greater(t, calls, 2)
}
