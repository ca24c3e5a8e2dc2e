package carry

import (
	"encoding/xml"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/bucketspec"
)

// in wraps content in the elements of a path.
func in(path string, content ...string) string {
	text := strings.Join(content, "")
	for _, name := range slices.Backward(strings.Split(path, "/")) {
		text = "<" + name + ">" + text + "</" + name + ">"
	}
	return text
}

func rule(id string, parts ...string) string {
	return in("Rule", in("ID", id), in("Status", "Enabled"), strings.Join(parts, ""))
}

func grant(to string) string { return in("Grant", in("Grantee", to), in("Permission", "READ")) }

var (
	everybody = grant(in("URI", "http://acs.amazonaws.com/groups/global/AllUsers"))
	expiry    = in("Expiration/Days", "77")
	samples   = map[string]string{
		"versioning":  in("VersioningConfiguration/Status", "Enabled"),
		"object-lock": in("ObjectLockConfiguration", in("ObjectLockEnabled", "Enabled"), in("Rule/DefaultRetention", in("Mode", "GOVERNANCE"), in("Days", "77"))),
		"lifecycle":   in("LifecycleConfiguration", rule("", in("Filter/Prefix", " a&amp;b "), expiry)),
		"cors":        in("CORSConfiguration/CORSRule", in("AllowedMethod", "GET"), in("AllowedOrigin", "https://77.test")),
		"website":     in("WebsiteConfiguration", in("IndexDocument/Suffix", "77.html"), in("RoutingRules/RoutingRule", in("Condition/KeyPrefixEquals", "a/"), in("Redirect/ReplaceKeyPrefixWith"))),
		"tagging":     in("Tagging/TagSet", in("Tag", in("Key", "z"), in("Value", "77")), in("Tag", in("Key", "a"), in("Value"))),
		"policy":      string(policyOf(`Allow s3:GetObject data/77 ,"Principal":"*"`)),
		"acl":         in("AccessControlPolicy", in("Owner/ID", "me"), in("AccessControlList", grant(in("ID", "me")), everybody)),

		"publicAccessBlock": in("PublicAccessBlockConfiguration/RestrictPublicBuckets", "true"),
	}
)

func (f *fixture) bucket(mode Mode) (Result, error) { return f.Bucket(f.t.Context(), mode, "data") }

func (f *fixture) stored(query string) string {
	if res := f.send(consoletest.Root.Access, consoletest.Root.Secret, "GET /data?"+query); res.isOK() {
		return string(res.body)
	}
	return ""
}

func TestSettingsFollowTheSource(t *testing.T) {
	f := newFixture(t, "MinIO")
	require.Equal(t, Result{Changes: []string{"bucket data: set the compatibility minio"}}, f.converge(f.bucket))
	maps.Copy(f.answers, samples)
	delete(f.answers, "acl") // MinIO stores none
	f.answers["get-bucket-quota"], f.answers["location"] = `{"quota":77000,"quotatype":"hard"}`, in("LocationConstraint", "eu-1")
	planned, err := f.Bucket(t.Context(), Plan, "missing")
	require.NoError(t, err)
	require.Contains(t, planned.Changes, "bucket missing: set the versioning")
	r := f.converge(f.bucket)
	require.Contains(t, r.Changes, "bucket data: set the quota")
	require.Contains(t, fmt.Sprint(r.Notes), "eu-1")
	require.Contains(t, f.stored("object-lock"), "77")
	for query, want := range map[string]string{
		"lifecycle": "> a&amp;b <", "cors": "77", "tagging": "77", "policy": "77", "publicAccessBlock": "true",
	} {
		require.Contains(t, f.stored(query), want)
		delete(f.answers, query)
		require.Len(t, f.converge(f.bucket).Changes, 1)
		require.NotContains(t, f.stored(query), want)
	}
	f.answers["get-bucket-quota"] = "{}"
	delete(f.answers, "object-lock")
	require.Equal(t, []string{"bucket data: remove the quota"}, f.converge(f.bucket, "object lock").Changes)
}

func TestAnACLFollowsItsSourceIntoABucketThatWasLenient(t *testing.T) {
	f := newFixture(t, "AmazonS3")
	_, err := adminapi.OpApplyBucket.Call(t.Context(), f.here.Admin, adminapi.ApplyBucketRequest{Spec: bucketspec.Spec{Name: "data", Compatibility: bucketspec.MinIO}})
	require.NoError(t, err)
	f.answers["acl"] = samples["acl"]
	require.Contains(t, f.converge(f.bucket).Changes, "bucket data: set the compatibility amazon")
	require.Contains(t, f.stored("acl"), "AllUsers")
	delete(f.answers, "acl")
	require.Len(t, f.converge(f.bucket).Changes, 1)
	require.NotContains(t, f.stored("acl"), "AllUsers")
}

func TestDefaultEncryptionGetsItsKey(t *testing.T) {
	f := newFixture(t, "MinIO")
	for id, name := range map[string]string{
		"k1": "k1", "arn:aws:kms:k2": "k2", "arn:aws:kms:eu-west-1:111122223333:key/k3": "k3", "alias/k4": "k4", "alias/aws/s3": "aws:kms",
	} {
		f.answers["encryption"] = in("ServerSideEncryptionConfiguration/Rule/ApplyServerSideEncryptionByDefault",
			in("SSEAlgorithm", "aws:kms"), in("KMSMasterKeyID", id))
		f.converge(f.bucket)
		require.Contains(t, f.stored("encryption"), ">"+name+"<")
		require.True(t, f.send(consoletest.Root.Access, consoletest.Root.Secret, "PUT /data/k").isOK())
	}
	f.answers["policy"] = samples["policy"]
	f.converge(f.bucket, "anonymous downloads")
	delete(f.answers, "encryption")
	require.Contains(t, fmt.Sprint(f.converge(f.bucket).Notes), "keeps the default encryption")
}

func TestOnlyMinIOsObjectsGetTheAnonymousContext(t *testing.T) {
	for _, server := range []string{"MinIO", "AmazonS3"} {
		f := newFixture(t, server)
		f.converge(f.bucket)
		require.Equal(t, server == "MinIO", f.KMSContext() != "", server)
	}
}

func TestAFailedReadRemovesNothing(t *testing.T) {
	f := newFixture(t, "MinIO")
	maps.Copy(f.answers, samples)
	f.converge(f.bucket)
	for query, sample := range samples {
		answers := []string{"", sample[:len(sample)-1], "<html/>", "404 not found", "403 forbidden", failure(404, "NoSuchBucket"), failure(403, "InvalidAccessKeyId")}
		if query == "policy" { // it takes all attempts
			answers = append(answers, "cut")
		}
		before := f.stored(query)
		for _, f.answers[query] = range answers {
			_, err := f.bucket(Apply)
			require.Error(t, err, "%s: %s", query, f.answers[query])
		}
		f.answers[query] = failure(403, "AccessDenied")
		r, err := f.bucket(Apply)
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(r.Leftovers), deniedAtSource)
		require.Equal(t, before, f.stored(query))
		f.answers[query] = sample
		f.converge(f.bucket)
	}
}

func TestLifecycleRulesNeverDeleteMore(t *testing.T) {
	f := newFixture(t, "MinIO")
	const rules = "lifecycle rules"
	f.answers["versioning"] = in("VersioningConfiguration", in("Status", "Enabled"), in("ExcludedPrefixes/Prefix", "tmp/"), in("ExcludeFolders", "false"))
	f.answers["lifecycle"] = in("LifecycleConfiguration", in("ExpiryUpdatedAt", "x"),
		rule("kept-1", expiry, in("Transition", in("Days", "1"), in("StorageClass", "COLD"))),
		rule("kept-2", in("Expiration", in("Days", "1"), in("ExpiredObjectAllVersions", "true"))),
		rule("kept-3", expiry, in("DelMarkerExpiration/Days", "1")),
		rule("omitted-1", expiry, in("Filter/Suffix", ".tmp")),
		rule("omitted-2", in("NoncurrentVersionExpiration", in("NoncurrentDays", "1"), in("MaxNoncurrentVersions", "5"))))
	r := f.converge(f.bucket, "versioning", rules, rules, rules, rules, rules)
	require.Regexp(t, "tmp/.*kept-1.*COLD.*omitted-2", fmt.Sprint(r.Leftovers))
	require.Equal(t, 3, strings.Count(f.stored("lifecycle"), "kept"))
	require.NotContains(t, f.stored("lifecycle"), "omitted")

	f.answers["lifecycle"] = in("LifecycleConfiguration", rule("kept", expiry, in("Transition", in("Days", "30"), in("StorageClass", "STANDARD_IA"))))
	f.answers["versioning"] = samples["versioning"]
	f.converge(f.bucket, rules) // one directory has no coded class
	require.Contains(t, f.stored("lifecycle"), "kept")

	f.answers["lifecycle"], f.answers["versioning"] = samples["lifecycle"], failure(403, "AccessDenied")
	f.converge(f.bucket, "versioning", rules)
	require.Empty(t, f.stored("lifecycle"))
}

func TestABucketIsNotPublicWithoutItsDeny(t *testing.T) {
	f := newFixture(t, "AmazonS3")
	const allow = `Allow s3:ListBucket data ,"Principal":"*"`
	for query, c := range map[string]struct {
		answer string
		left   []string
	}{
		"policy":            {string(policyOf(allow, `Deny s3:* data ,"Principal":"*","Condition":{"Null":{"aws:SourceVpc":"false"}}`)), []string{"policy", "ACL"}},
		"publicAccessBlock": {failure(403, "AccessDenied"), []string{"public access block", "policy", "ACL"}},
	} {
		f.answers = map[string]string{"policy": string(policyOf(allow)), "acl": samples["acl"]}
		require.False(t, f.converge(f.bucket).LacksRestriction)
		require.True(t, f.send("", "", "GET /data").isOK())
		f.answers[query] = c.answer
		require.True(t, f.converge(f.bucket, c.left...).LacksRestriction)
		require.True(t, f.send("", "", "GET /data").isDenied())
	}
}

func TestARefusedSettingIsNoDifference(t *testing.T) {
	f := newFixture(t, "AmazonS3")
	f.answers["policy"], f.answers["publicAccessBlock"] = samples["policy"], in("PublicAccessBlockConfiguration/BlockPublicPolicy", "true")
	_, err := f.bucket(Apply)
	require.NoError(t, err)
	f.converge(f.bucket, "policy")
	delete(f.answers, "publicAccessBlock")
	_, err = f.bucket(Apply)
	require.NoError(t, err)
	f.converge(f.bucket)
}

func TestMissingFeaturesAreListed(t *testing.T) {
	f := newFixture(t, "AmazonS3")
	maps.Copy(f.answers, map[string]string{
		"notification":   in("NotificationConfiguration/EventBridgeConfiguration"),
		"replication":    in("ReplicationConfiguration/Rule/ID", "r"),
		"website":        failure(403, "AccessDenied"),
		"acl":            in("AccessControlPolicy/AccessControlList", grant(in("ID", "other")), grant(in("ID", "root"))),
		"requestPayment": in("RequestPaymentConfiguration/Payer", "BucketOwner"),
		"inventory":      in("ListInventoryConfigurationsResult/IsTruncated", "false"),
		"cors":           "404 ",
		"lifecycle":      "404 ",
		"logging":        "204 ",
		"metrics":        in("ListBucketResult/Name", "data"),
	})
	left := f.converge(f.bucket, "notifications", "replication", "website", "ACL").Leftovers
	require.Contains(t, fmt.Sprint(left), "`catena replicate add data --to URL`")
	f.answers["policy"] = "404 "
	_, err := f.bucket(Apply)
	require.Error(t, err)
}

// A converted document must convert to itself, or a migration would never find both sides equal.
func FuzzConvert(f *testing.F) {
	for _, sample := range samples {
		f.Add([]byte(sample))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, s := range carried {
			v, _ := parseSetting(s, response{status: 200, body: body})
			if first := v.normalize(s); first != nil && v.doc != nil {
				v.doc = &element{}
				require.NoError(t, xml.Unmarshal(first, v.doc))
				require.Equal(t, string(first), string(v.normalize(s)))
			}
		}
	})
}

func TestAnUnknownErrorOfASettingDoesNotStopTheBucket(t *testing.T) {
	f := newFixture(t, "StorageGRID")
	f.answers["website"], f.answers["tagging"] = failure(501, "XNotImplemented"), samples["tagging"]
	f.converge(f.bucket)
	for _, answer := range []string{failure(400, "InvalidRequest"), failure(403, "AllAccessDisabled"), failure(409, "Unsupported"), "405 "} {
		f.answers["website"], f.answers["tagging"] = answer, answer
		f.converge(f.bucket, "website", "tags")
		require.Contains(t, f.stored("tagging"), "77")
	}
}

func TestEncryptedBucketsNeedAnOutsideRootKey(t *testing.T) {
	f := newFixture(t, "MinIO")
	f.answers["encryption"] = in("ServerSideEncryptionConfiguration/Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm", "AES256")
	require.Contains(t, fmt.Sprint(f.converge(f.bucket).Notes), "--kms-key-file")
	f.cfg.HasOutsideRootKey = true
	require.Empty(t, f.converge(f.bucket).Notes)
}

func TestEncryptedObjectsWithoutADefaultGetANote(t *testing.T) {
	const advice = "start Catena with --encrypt-all"
	f := newFixture(t, "MinIO")
	require.Empty(t, f.converge(f.bucket).Notes)
	require.Contains(t, fmt.Sprint(f.EncryptionNotes("data")), advice)
	f.answers["encryption"] = in("ServerSideEncryptionConfiguration/Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm", "AES256")
	require.NotContains(t, fmt.Sprint(f.converge(f.bucket).Notes), advice)
	delete(f.answers, "encryption") // the bucket keeps its default here
	f.converge(f.bucket)
	require.NotContains(t, fmt.Sprint(f.EncryptionNotes("data")), advice)
}

func TestAPublicBucketAtAmazonGetsANote(t *testing.T) {
	const advice = "public access block of the source's whole account"
	f := newFixture(t, "AmazonS3")
	require.Empty(t, f.converge(f.bucket).Notes)
	for _, query := range []string{"policy", "acl"} {
		f.answers[query] = samples[query]
		require.Contains(t, fmt.Sprint(f.converge(f.bucket).Notes), advice, query)
		delete(f.answers, query)
	}
	f.answers["policy"], f.answers["publicAccessBlock"] = samples["policy"], failure(501, "NotImplemented")
	require.NotContains(t, fmt.Sprint(f.converge(f.bucket).Notes), advice)
}
