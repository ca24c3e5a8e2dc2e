package adminapi

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/bucketspec"
)

// wireTypes returns the types of the API by their names in docs/reference/admin-api.md.
func wireTypes() map[string]reflect.Type {
	return map[string]reflect.Type{
		"Status": reflect.TypeFor[Status](), "Master": reflect.TypeFor[Master](), "Store": reflect.TypeFor[Store](), "IgnoredDir": reflect.TypeFor[IgnoredDir](),
		"KMSRequest": reflect.TypeFor[KMSRequest](), "KMSResponse": reflect.TypeFor[KMSResponse](), "KMSKey": reflect.TypeFor[KMSKey](),
		"Encryption": reflect.TypeFor[Encryption](), "EncryptRequest": reflect.TypeFor[EncryptRequest](), "EncryptJob": reflect.TypeFor[EncryptJob](),
		"EncryptWait": reflect.TypeFor[EncryptWait](),
		"Space":       reflect.TypeFor[Space](), "TotalSpace": reflect.TypeFor[TotalSpace](), "Releasing": reflect.TypeFor[Releasing](), "Chain": reflect.TypeFor[Chain](),
		"Node": reflect.TypeFor[Node](), "TokenRequest": reflect.TypeFor[TokenRequest](), "TokenResponse": reflect.TypeFor[TokenResponse](),
		"Trust": reflect.TypeFor[Trust](), "TrustRequest": reflect.TypeFor[TrustRequest](),
		"PlanRequest": reflect.TypeFor[PlanRequest](), "ProposedStore": reflect.TypeFor[ProposedStore](), "Plan": reflect.TypeFor[Plan](),
		"Move": reflect.TypeFor[Move](), "PlannedStore": reflect.TypeFor[PlannedStore](), "UpgradeRequest": reflect.TypeFor[UpgradeRequest](),
		"UpgradeResponse": reflect.TypeFor[UpgradeResponse](), "Expiry": reflect.TypeFor[Expiry](), "Copies": reflect.TypeFor[Copies](),
		"Epoch": reflect.TypeFor[chain.Epoch](), "Forced": reflect.TypeFor[Forced](), "Problem": reflect.TypeFor[Problem](),
		"FactorRequest": reflect.TypeFor[FactorRequest](), "FactorChange": reflect.TypeFor[FactorChange](),
		"AddStoreRequest": reflect.TypeFor[AddStoreRequest](), "AddStoreResponse": reflect.TypeFor[AddStoreResponse](),
		"ForceRequest": reflect.TypeFor[ForceRequest](), "ForceResponse": reflect.TypeFor[ForceResponse](),
		"BackupResponse": reflect.TypeFor[BackupResponse](), "Restore": reflect.TypeFor[Restore](), "AwaitedStore": reflect.TypeFor[AwaitedStore](),
		"Keys": reflect.TypeFor[Keys](), "NodeKeys": reflect.TypeFor[NodeKeys](), "ReplaceKeysRequest": reflect.TypeFor[ReplaceKeysRequest](),
		"GiveUpRequest": reflect.TypeFor[GiveUpRequest](), "GiveUpResponse": reflect.TypeFor[GiveUpResponse](),
		"QuarantineRequest": reflect.TypeFor[QuarantineRequest](), "Quarantine": reflect.TypeFor[Quarantine](),
		"QuarantinedCopy": reflect.TypeFor[QuarantinedCopy](), "Tablet": reflect.TypeFor[Tablet](),
		"FsckRequest": reflect.TypeFor[FsckRequest](), "Fsck": reflect.TypeFor[Fsck](), "FsckFinding": reflect.TypeFor[FsckFinding](),
		"DropRequest": reflect.TypeFor[DropRequest](), "DropResponse": reflect.TypeFor[DropResponse](),
		"Scrub": reflect.TypeFor[Scrub](), "ScrubRequest": reflect.TypeFor[ScrubRequest](), "ScrubResponse": reflect.TypeFor[ScrubResponse](),
		"AccountsRequest": reflect.TypeFor[AccountsRequest](), "AccountsResponse": reflect.TypeFor[AccountsResponse](),
		"RehearseRequest": reflect.TypeFor[RehearseRequest](), "IAMChange": reflect.TypeFor[IAMChange](),
		"RehearseResponse": reflect.TypeFor[RehearseResponse](), "RefusedChange": reflect.TypeFor[RefusedChange](),
		"Account": reflect.TypeFor[Account](), "IAMRequest": reflect.TypeFor[IAMRequest](), "IAMResponse": reflect.TypeFor[IAMResponse](),
		"QuotasRequest": reflect.TypeFor[QuotasRequest](), "QuotasResponse": reflect.TypeFor[QuotasResponse](), "Quota": reflect.TypeFor[Quota](),
		"ApplyBucketRequest": reflect.TypeFor[ApplyBucketRequest](), "AppliedBucket": reflect.TypeFor[bucketspec.Result](),
		"LifecycleRule": reflect.TypeFor[bucketspec.LifecycleRule](), "CORSRule": reflect.TypeFor[bucketspec.CORSRule](),
		"ListBucketsRequest": reflect.TypeFor[ListBucketsRequest](), "BucketList": reflect.TypeFor[BucketList](), "ListedBucket": reflect.TypeFor[ListedBucket](),
		"SimulateRequest": reflect.TypeFor[SimulateRequest](), "Decision": reflect.TypeFor[Decision](),
		"UsageRequest": reflect.TypeFor[UsageRequest](), "UsageResponse": reflect.TypeFor[UsageResponse](),
		"BucketUsage": reflect.TypeFor[BucketUsage](), "Usage": reflect.TypeFor[Usage](),
		"RewindRequest": reflect.TypeFor[RewindRequest](), "Rewind": reflect.TypeFor[Rewind](), "FailedKey": reflect.TypeFor[FailedKey](),
		"DamagedObject": reflect.TypeFor[DamagedObject](), "ObjectRequest": reflect.TypeFor[ObjectRequest](), "Object": reflect.TypeFor[Object](),
		"BucketCodingRequest": reflect.TypeFor[BucketCodingRequest](), "BucketCoding": reflect.TypeFor[BucketCoding](),
		"ConvertRequest": reflect.TypeFor[ConvertRequest](), "Conversion": reflect.TypeFor[Conversion](),
		"CodedObjects": reflect.TypeFor[CodedObjects](), "Tally": reflect.TypeFor[Tally](),
		"Coding": reflect.TypeFor[Coding](), "CodingRequest": reflect.TypeFor[CodingRequest](), "CodingChange": reflect.TypeFor[CodingChange](),
		"RepairSettings": reflect.TypeFor[RepairSettings](), "RepairRequest": reflect.TypeFor[RepairRequest](),
		"Maintenance": reflect.TypeFor[Maintenance](), "MaintenanceRequest": reflect.TypeFor[MaintenanceRequest](),
		"Poll": reflect.TypeFor[Poll](), "Trace": reflect.TypeFor[Trace](), "Migration": reflect.TypeFor[Migration](),
		"Uploads": reflect.TypeFor[Uploads](), "UploadTally": reflect.TypeFor[UploadTally](), "AbortUploadsRequest": reflect.TypeFor[AbortUploadsRequest](),
		"AbortedUploads": reflect.TypeFor[AbortedUploads](), "AbortedUpload": reflect.TypeFor[AbortedUpload](),
		"HostSettings": reflect.TypeFor[HostSettings](), "Setting": reflect.TypeFor[Setting](), "SettingValue": reflect.TypeFor[SettingValue](),
		"Piece": reflect.TypeFor[Piece](), "PieceCopy": reflect.TypeFor[PieceCopy](), "MalformedRow": reflect.TypeFor[MalformedRow](),
	}
}

// The page must list all fields in their order, and mark the optional ones.
func TestEveryFieldIsDocumented(t *testing.T) {
	doc, err := os.ReadFile("../../../../docs/reference/admin-api.md")
	require.NoError(t, err)
	documented := map[string][]string{}
	row := regexp.MustCompile("^\\| `([a-z0-9_]+)` \\| ?(optional: )?")
	var section string
	for line := range strings.Lines(string(doc)) {
		if name, ok := strings.CutPrefix(line, "### "); ok {
			section = strings.TrimSpace(name)
		}
		if m := row.FindStringSubmatch(line); m != nil {
			documented[section] = append(documented[section], strings.TrimSpace(m[1]+" "+m[2]))
		}
	}
	fields := map[string][]string{}
	for name, typ := range wireTypes() {
		for _, f := range reflect.VisibleFields(typ) {
			if f.Anonymous {
				continue // JSON has the embedded fields instead
			}
			tag, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			require.NotEmpty(t, tag, "%s.%s", name, f.Name)
			if options != "" {
				tag += " optional:"
			}
			fields[name] = append(fields[name], tag)
		}
	}
	require.Equal(t, fields, documented)
	for _, code := range []string{"bad_request", "unauthorized", "not_found", "method_not_allowed", "refused", "too_large", "internal", "unavailable"} {
		require.Contains(t, string(doc), "`"+code+"`")
	}
}

// fullStatus returns a status in which every field is set.
func fullStatus() Status {
	id := func(n byte) chain.StoreID { return chain.StoreID{n, 15: n} }
	rep := Replica{Store: id(1), Incarnation: 2}
	at := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	return Status{
		Software: "catena test", Cluster: chain.ClusterID{9}.String(), Host: "here", Leader: id(1).String(),
		Masters:      []Master{{Store: id(1).String(), Role: "leader"}, {Store: id(2).String(), Role: "dead", Reason: "input/output error"}},
		VotersWanted: 2, VotersReady: 1, MapVersion: 7, Factor: 2, Tablets: 1, DataChains: 1, Chains: 2, Below: 1, Above: 1, Unwritable: 1, Full: 1, StorageHosts: 1, MissingReads: 3,
		Releasing: &Releasing{Bytes: 1, From: at, Until: at.Add(time.Minute), Partial: true}, CopySeconds: 700,
		ChunksBelow: 4, BytesBelow: 5, Uncounted: 1, TabletsBelow: 1, TabletBytesBelow: 6,
		Copies: &Copies{Repairs: 1, Moves: 2, Stopped: 3, BytesLeft: 7000, Rate: 10, Basis: "measured", Yields: true, RepairSeconds: 70},
		Stores: []Store{
			{
				ID: id(1).String(), Path: "/d1", State: "live", Alive: true, Full: true, SlowSince: at, HangingSince: at, Inaccessible: true, Replaces: id(3).String(), Replicas: 2, Leftover: 1, LeftoverUntil: at,
				Space: &Space{Used: 1, Free: 2, Kept: 7, Total: 11, Releasing: 1, Reserved: 1, Device: "8:1", Chunks: 3, ChunkBytes: 4, Damaged: 5, DamagedReads: 8, Quarantined: 6, QuarantinedBytes: 7, QuarantinedUntil: at},
			},
			{
				ID: id(2).String(), Path: "/d2", State: "absent", Reason: "left out", AwaySince: at, AwayOrLonger: true,
				WaitedUntil: at.Add(10 * time.Minute), Next: "start with it", OnlyCopy: 1,
			},
		},
		Space: TotalSpace{Used: 1, Free: 2, Devices: 1},
		Trouble: []Chain{{
			ID: 7, Kind: "index", Epoch: chain.Epoch{Recovery: 1, N: 4}, Factor: 2, MinAck: 2, Serving: []Replica{rep}, Settled: []Replica{rep},
			Syncing: []Replica{}, Recoverable: []Replica{rep}, Former: []Replica{}, FormerUntil: []chain.Epoch{}, Unwritable: true, Down: true, Next: "wait",
		}},
		Plan:   []string{"chain 9: fill it"},
		Forced: []Forced{{Chain: 3, Epoch: chain.Epoch{N: 2}, Replica: rep, Reason: "burnt"}},
	}
}

// The JSON of v1 must not change, including how it represents empty values.
func TestStatusOfV1(t *testing.T) {
	want, err := os.ReadFile("testdata/status.v1.json")
	require.NoError(t, err)
	got, err := json.MarshalIndent(fullStatus(), "", "  ")
	require.NoError(t, err)
	require.Equal(t, string(want), string(got)+"\n", "scripts rely on it: you may only add fields")
	var back Status
	require.NoError(t, json.Unmarshal(want, &back))
	require.Equal(t, fullStatus(), back)
}

func TestReplicaText(t *testing.T) {
	r := Replica{Store: chain.StoreID{15: 1}, Incarnation: 12}
	b, err := r.MarshalText()
	require.NoError(t, err)
	var back Replica
	require.NoError(t, back.UnmarshalText(b))
	require.Equal(t, r, back)
	for _, bad := range []string{"", "/", "1/1", r.Store.String(), r.Store.String() + "/0", r.Store.String() + "/-1", r.Store.String() + "/x", strings.Repeat("a", 1000)} {
		require.Error(t, back.UnmarshalText([]byte(bad)), bad)
	}
}

// Free space that several stores share counts once, and only if one of them is live.
func TestTotalCountsADeviceOnce(t *testing.T) {
	live := func(id, device string, used, free int64) Store {
		return Store{ID: id, State: "live", Alive: true, Space: &Space{Used: used, Free: free, Device: device}}
	}
	gone := live("e", "8:3", 5, 1000)
	gone.State, gone.Alive = "failed", false
	for _, tt := range []struct {
		stores []Store
		want   TotalSpace
	}{
		{nil, TotalSpace{}},
		{[]Store{live("a", "8:1", 1, 100), live("b", "8:1", 2, 90), live("c", "8:1", 3, 95)}, TotalSpace{Used: 6, Free: 90, Devices: 1}},
		{[]Store{live("a", "8:1", 1, 100), live("b", "8:2", 2, 90), live("c", "8:2", 3, 95)}, TotalSpace{Used: 6, Free: 190, Devices: 2}},
		{[]Store{live("a", "", 1, 100), live("b", "", 2, 100)}, TotalSpace{Used: 3, Free: 200, Devices: 2}},
		{[]Store{live("a", "8:1", 1, 100), {ID: "d", State: "absent"}, gone}, TotalSpace{Used: 6, Free: 100, Devices: 1}},
		{[]Store{live("a", "8:1", 1, 100), live("b", "8:1", 2, 0)}, TotalSpace{Used: 3, Free: 0, Devices: 1}},
	} {
		require.Equal(t, tt.want, Total(tt.stores))
	}
}
