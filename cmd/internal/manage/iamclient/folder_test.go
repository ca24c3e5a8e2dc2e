package iamclient

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/policy"
)

const testAccount = "111122223333"

// presetAllows parses a preset as the server does, and returns its evaluator for a person with a name.
func presetAllows(t *testing.T, preset, person string, items []string) func(action, path string, prefix ...string) bool {
	doc := PresetDocument(preset, "c0ffee", items)
	require.Equal(t, slices.Compact(slices.Sorted(slices.Values(items))), presetBuckets(preset, "c0ffee", doc))
	_, p, err := policy.Accept(string(doc), policy.IdentityPolicy, "")
	require.NoError(t, err, "%s", doc)
	return func(action, path string, prefix ...string) bool {
		r := policy.Request{
			Principal: policy.Principal{Account: testAccount, ARN: "arn:aws:iam::" + testAccount + ":user/ann"},
			Action:    action, Resource: bucketPrefix + path, ResourceAccount: testAccount,
			Context: policy.Keys{
				"aws:ResourceAccount": {testAccount}, "aws:PrincipalAccount": {testAccount}, "ldap:username": {person}, "s3:prefix": prefix,
			},
		}
		return policy.Evaluate(&r, &policy.Set{Identity: []policy.Named{{Name: preset, Policy: p}}}).Effect == policy.Allow
	}
}

func TestPresetsAllowExactlyTheirFolders(t *testing.T) {
	const variable = "${ldap:username}"
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	word := func() string {
		return pick("a", "a", "b", "*", "?", "$", "{", "é", "&", " ", `"`) + pick("", "", "a", "*")
	}
	outcomes := map[bool]int{}
	for range 300 {
		person, preset := word(), pick("readonly", "readwrite", "writeonly")
		items := []string{pick("one", "two", "two/"+word()+"/"+word()+"/"), "one/" + pick(word(), variable, "a"+variable) + "/", "two/" + word() + "/"}
		require.NoError(t, Rights{[]string{preset}, items}.Validate())
		allows := presetAllows(t, preset, person, items)
		for range 100 {
			bucket, key := pick("one", "two", "three"), pick(word(), person, "a"+person, "")+pick("/", "/", "")+word()+pick("", "/", "/x")
			isGranted := slices.ContainsFunc(items, func(item string) bool {
				return item == bucket || strings.Contains(item, "/") && strings.HasPrefix(bucket+"/"+key, strings.ReplaceAll(item, variable, person))
			})
			outcomes[isGranted]++
			what := fmt.Sprintf("%s for %q as %q: %s/%s", preset, items, person, bucket, key)
			require.Equal(t, isGranted && preset != "writeonly", allows("s3:GetObject", bucket+"/"+key), what)
			require.Equal(t, isGranted && preset != "readonly", allows("s3:PutObject", bucket+"/"+key), what)
			require.Equal(t, isGranted && preset == "readwrite", allows("s3:DeleteObject", bucket+"/"+key), what)
			require.Equal(t, isGranted && preset != "writeonly", allows("s3:ListBucket", bucket, key), what)
		}
	}
	require.Greater(t, min(outcomes[true], outcomes[false]), 3000)
}

func TestFolderAllowsLittleOfItsBucket(t *testing.T) {
	items := []string{"home/${ldap:username}/"}
	allows := presetAllows(t, "readwrite", "ann", items)
	onBucket := slices.DeleteFunc(presetActions("readwrite"), func(action string) bool { return !allows(action, "home") })
	require.Equal(t, []string{"s3:GetBucketLocation", "s3:GetBucketVersioning"}, onBucket)
	require.False(t, allows("s3:ListBucket", "home", "ann"), "that prefix also lists anna/")
	for _, action := range []string{"s3:ListBucketVersions", "s3:ListBucketMultipartUploads"} {
		require.True(t, allows(action, "home", "ann/"), action)
	}
	require.True(t, allows("s3:ListMultipartUploadParts", "home/ann/big"))

	_, p, err := policy.Accept(string(PresetDocument("readwrite", "c0ffee", items)), policy.IdentityPolicy, "")
	require.NoError(t, err)
	require.Empty(t, p.Warnings())
}

func TestBadFoldersAreRefused(t *testing.T) {
	for item, reason := range map[string]string{
		"home/": "without a name", "home//": "single quotes", "home/ann": "end with a slash", "home/ann/*": "no wildcard", "*/ann/": "invalid bucket name",
		"home/a\n/": "control character", "home/\xff/": "UTF-8", "home/${USER}/": "never names", "home/${jwt:groups}/": "never names",
		"home/${ldap:name}/": "never names", "home/${aws:Referer}/": "never names", "home/${aws:username, 'x'}/": "never names",
	} {
		require.ErrorContains(t, CheckPresetBucket(item), reason, item)
	}
}

// Stored presets are recognized by their bytes. The sum is from the last release without folders.
func TestPresetsForBucketsKeepTheirBytes(t *testing.T) {
	sum := sha256.New()
	for _, preset := range []string{"readonly", "readwrite", "writeonly"} {
		sum.Write(PresetDocument(preset, "c0ffee", []string{"two", AllBuckets, "one"}))
	}
	require.Equal(t, "ca54e5e221c7e2af463b83bf00cc3d5bb3f580a6fa4d9e50b0067992bfc55823", fmt.Sprintf("%x", sum.Sum(nil)))
}

func FuzzFolder(f *testing.F) {
	for _, seed := range []string{"${jwt:email}/", "a${*/", "$${aws:username}}/", "日本 <&>/?/"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, folder string) {
		if CheckPresetBucket("home/"+folder) != nil {
			return
		}
		allows := presetAllows(t, "readwrite", "ann", []string{"home/" + folder})
		require.False(t, allows("s3:GetObject", "home/\n/x"))
	})
}
