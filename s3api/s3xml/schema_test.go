package s3xml

import (
	"io"
	"strings"
	"testing"

	"catena/s3api/s3err"

	"github.com/stretchr/testify/require"
)

func untyped[T any](decode func(io.Reader) (T, error)) func(string) (any, error) {
	return func(doc string) (any, error) { return decode(strings.NewReader(doc)) }
}

// decoders has every decoder, by the standard name of its root.
var decoders = map[string]func(string) (any, error){
	"Delete": untyped(DecodeDelete), "CompleteMultipartUpload": untyped(DecodeCompleteMultipartUpload),
	"CreateBucketConfiguration": untyped(DecodeCreateBucketConfiguration), "AccessControlPolicy": untyped(DecodeAccessControlPolicy),
	"PublicAccessBlockConfiguration": untyped(DecodePublicAccessBlock), "OwnershipControls": untyped(DecodeOwnershipControls),
	"CORSConfiguration": untyped(DecodeCORS), "LifecycleConfiguration": untyped(DecodeLifecycle),
	"VersioningConfiguration": untyped(DecodeVersioningConfiguration), "ObjectLockConfiguration": untyped(DecodeObjectLockConfiguration),
	"WebsiteConfiguration": untyped(DecodeWebsite), "Retention": untyped(DecodeRetention), "LegalHold": untyped(DecodeLegalHold),
	"Tagging": untyped(DecodeTagging), "TagResourceRequest": untyped(DecodeTagResource), "ServerSideEncryptionConfiguration": untyped(DecodeBucketEncryption),
}

// el returns an element with the given content.
func el(name string, content ...string) string {
	return "<" + name + ">" + strings.Join(content, "") + "</" + name + ">"
}

var (
	onePart      = el("PartNumber", "1") + el("ETag", "e")
	oneTag       = el("Tag", el("Key", "k"), el("Value", "v"))
	oneOrigin    = el("AllowedOrigin", "*") + el("AllowedMethod", "GET")
	enabled      = el("Status", "Enabled")
	expiresInDay = el("Expiration", el("Days", "1"))
)

// samples has valid content for each root.
var samples = map[string]string{
	"Delete":                         el("Object", el("Key", "k")),
	"CompleteMultipartUpload":        el("Part", onePart),
	"CreateBucketConfiguration":      el("LocationConstraint", "eu"),
	"AccessControlPolicy":            acl(el("ID", "id")),
	"PublicAccessBlockConfiguration": el("BlockPublicAcls", "true"),
	"OwnershipControls":              el("Rule", el("ObjectOwnership", "ObjectWriter")),
	"CORSConfiguration":              el("CORSRule", oneOrigin),
	"LifecycleConfiguration":         el("Rule", enabled, expiresInDay),
	"VersioningConfiguration":        enabled,
	"ObjectLockConfiguration":        el("ObjectLockEnabled", "Enabled"),
	"Retention":                      el("Mode", "GOVERNANCE") + el("RetainUntilDate", "2030-01-01T00:00:00Z"),
	"WebsiteConfiguration":           indexDocument,
	"LegalHold":                      el("Status", "ON"),
	"Tagging":                        el("TagSet", oneTag),
	"TagResourceRequest":             el("Tags", oneTag),

	"ServerSideEncryptionConfiguration": el("Rule", el("ApplyServerSideEncryptionByDefault", el("SSEAlgorithm", "AES256"))),
}

func acl(grantee string) string {
	return el("AccessControlList", el("Grant", el("Grantee", grantee), el("Permission", "READ")))
}

func requireSame(t *testing.T, root, standard, variant string) {
	t.Helper()
	want, err := decoders[root](standard)
	require.NoError(t, err, standard)
	got, err := decoders[root](variant)
	require.NoError(t, err, variant)
	require.Equal(t, want, got, variant)
}

func TestEveryDocumentIsReadInEveryEnvelope(t *testing.T) {
	for root := range decoders {
		content := samples[root]
		doc := el(root, content)
		for _, variant := range []string{
			"\uFEFF" + head + "\r\n" + doc + "\r\n",
			`<?xml version="1.0" encoding="utf-16"?>` + doc,
			`<?xml version='1.0' encoding='ISO-8859-1' standalone='yes'?>` + doc,
			el("Bucket"+root, content), el("Request", content),
			"<" + root + ` xmlns="http://doc.s3.amazonaws.com/2006-03-01">` + content + "</" + root + ">",
			"<s3:" + root + ">" + content + "</s3:" + root + ">",
		} {
			requireSame(t, root, doc, variant)
		}
	}
	doc := el("Delete", el("Object", el("Key", "üÿ")))
	for _, charset := range []string{"UTF8", "utf-16"} {
		requireSame(t, "Delete", doc, `<?xml version="1.0" encoding="`+charset+`"?>`+doc)
	}
	requireSame(t, "Retention", "<Retention/>", "<ObjectLockRetention/>")
}

func TestVariantsOfClients(t *testing.T) {
	rule := func(content ...string) string { return el("Rule", append(content, enabled)...) }
	date := func(text string) string { return rule(el("Expiration", el("Date", text))) }
	noncurrent := func(more string) string {
		return rule(el("NoncurrentVersionExpiration", el("NoncurrentDays", "1"), more))
	}
	prefix := el("Prefix", "a/")
	for root, pairs := range map[string][][2]string{
		"CompleteMultipartUpload": {
			{el("Part", onePart), el("Part", el("LastModified", "2030-01-01T00:00:00Z"), onePart, el("Size", "3"), el("ChecksumNew"))},
			{el("Part", onePart), el("Part", el("PartNumber", "1"), el("ETag", `""e""`))},
			{el("Part", onePart, el("ChecksumCRC32", "AAAAAA==")), el("Part", onePart, el("ChecksumCrc32", "AAAAAA=="), el("ChecksumSHA1"))},
		},
		"CreateBucketConfiguration": {{"", el("Location", el("Name", "eu"))}},
		"AccessControlPolicy":       {{acl(el("URI", "u")), acl(el("ID") + el("EmailAddress") + el("URI", "u") + el("Type", "Group"))}},
		"VersioningConfiguration": {
			{el("MfaDelete", "Enabled"), el("MFADelete", "Enabled")}, {enabled, enabled + el("ExcludeFolders", "false")},
		},
		"Retention":         {{"", el("Mode")}, {"", el("Mode") + el("RetainUntilDate")}},
		"Tagging":           {{el("TagSet"), ""}, {el("TagSet", el("Tag", el("Key", "k"), el("Value"))), el("TagSet", el("Tag", el("Key", "k")))}},
		"CORSConfiguration": {{el("CORSRule", oneOrigin, el("ExposeHeader", "a")), el("CORSRule", oneOrigin, el("ExposeHeader"), el("ExposeHeader", "a"))}},
		"LifecycleConfiguration": {
			{date("2030-03-04T00:00:00Z"), date("2030-03-04")},
			{date("2030-03-04T00:00:00Z"), date("2030-03-04T00:00:00.0000000")},
			{rule(prefix, expiresInDay), rule(prefix, el("Filter"), expiresInDay)},
			{rule(prefix, expiresInDay), rule(prefix, el("Filter", el("Prefix")), expiresInDay)},
			{rule(el("Filter", prefix), expiresInDay), rule(el("Filter", prefix), el("Prefix"), expiresInDay)},
			{rule(expiresInDay), rule(el("Expiration", el("Days", " 1 "), el("ExpiredObjectAllVersions", "false")))},
			{noncurrent(""), noncurrent(el("NewerNoncurrentVersions", "0"))},
		},
	} {
		for _, p := range pairs {
			requireSame(t, root, el(root, p[0]), el(root, p[1]))
		}
	}
}

func requireMessage(t *testing.T, root, doc, want string) {
	t.Helper()
	_, err := decoders[root](doc)
	require.Error(t, err, doc)
	require.Contains(t, s3err.From(err).Message, want)
}

func TestEveryDecoderExplainsItsRefusals(t *testing.T) {
	for root := range decoders {
		open := "<?xml version='1.0'?>\r\n\r\n<" + root + ">\n"
		at := "Line 4 of the XML, in " + root + ": "
		for doc, want := range map[string]string{
			open + "<Other/>":          at + "unknown element Other; want ",
			open + "words\n\n<Other/>": at + `want an element, got the text "words`,
			open + `<Other a="b"/>`:    at + "unknown attribute a of Other.",
			open + "</Other>":          at + "element <" + root + "> closed by </Other>.",
			open:                       at + "unexpected EOF.",
			open + "<!--" + strings.Repeat("-x", maxToken): at + "a tag, text or comment has more than 8192 bytes.",
			"<Other/>":                         "Line 1 of the XML, in Other: ",
			"\xff\xfe<\x00":                    "Line 1 of the XML: the bytes are UTF-16 or binary data; send UTF-8.",
			"<\x00a\x00":                       "UTF-16",
			"<!DOCTYPE a>":                     "a DOCTYPE is not allowed",
			el(root, samples[root]) + "\n<a/>": "Line 2 of the XML: a second root element",
			`<?xml version="1.0" encoding="latin1"?>` + el(root, "<!-- ü -->"): `the encoding "latin1" is supported only for ASCII`,
		} {
			requireMessage(t, root, doc, want)
		}
	}
}

func TestRefusalsNameTheElementAndTheReason(t *testing.T) {
	rule := func(content ...string) string {
		return el("Rule", enabled, expiresInDay) + "\n" + el("Rule", content...)
	}
	for root, cases := range map[string]map[string]string{
		"Delete": {
			"": "Delete: the element Object is missing",
			strings.Repeat(samples["Delete"]+"\n", 1001):  "Line 1001 of the XML, in Delete: too many elements Object; the limit is 1000.",
			el("Object", el("Key", "k"), el("ETag")):      "Delete/Object[1]/ETag: the element must not be empty",
			el("Object", el("Key", "k"), el("key", "l")):  "Delete/Object[1]: too many elements Key; the limit is 1",
			el("Object", el("Key", "k"), el("Size", "x")): `Size: want an integer of 64 bits, got "x"`,
		},
		"CompleteMultipartUpload": {
			el("Part", onePart) + el("Part", "\n", el("ETag", "e"), "\n"): "Line 1 of the XML, in CompleteMultipartUpload/Part[2]: the element PartNumber is missing.",
			el("Part", onePart, el("ChecksumNew", "x")):                   "Part[1]/ChecksumNew: unknown checksum algorithm",
		},
		"AccessControlPolicy": {
			acl(el("ID", "i") + el("URI", "u")): "Grant[1]/Grantee: want exactly one of ID, URI and EmailAddress",
			acl(el("ID")):                       "want exactly one of",
		},
		"OwnershipControls":       {el("Rule", el("ObjectOwnership", "Mine")): "ObjectOwnership: want BucketOwnerEnforced, BucketOwnerPreferred or ObjectWriter"},
		"VersioningConfiguration": {el("ExcludeFolders", "true"): "ExcludeFolders: this extension of MinIO is not implemented"},
		"Retention":               {el("RetainUntilDate", "2030-01-01"): `want a time such as 2030-01-31T00:00:00Z, got "2030-01-01"`},
		"CORSConfiguration": {
			el("CORSRule", el("AllowedMethod", "GET")):                                        "CORSRule[1]: the element AllowedOrigin is missing",
			el("CORSRule", oneOrigin) + el("CORSRule", oneOrigin, el("AllowedMethod", "get")): "CORSRule[2]: Found unsupported HTTP method",
		},
		"LifecycleConfiguration": {
			rule(expiresInDay, "\n", el("Status", "enabled")):                          `Line 3 of the XML, in LifecycleConfiguration/Rule[2]/Status: want Enabled or Disabled, got "enabled".`,
			rule(enabled, el("Expiration", el("Date", "3/4/2030"))):                    "Rule[2]/Expiration/Date: want a time",
			rule(enabled, el("Expiration", el("Days", "1"), el("Date", "2030-03-04"))): "Line 2 of the XML, in LifecycleConfiguration/Rule[2]: Expiration can have only one of",
			// To ignore any of these would delete more than the author meant.
			rule(enabled, expiresInDay, el("Filter", el("Suffix", "a"))):                         "Rule[2]/Filter: unknown element Suffix",
			rule(enabled, expiresInDay, el("Filters", el("Prefix", "a"))):                        "Rule[2]: unknown element Filters",
			rule(enabled, expiresInDay, el("Filter", "logs/")):                                   "Rule[2]/Filter: want an element",
			rule(enabled, expiresInDay, `<Filter Prefix="a"/>`):                                  "unknown attribute Prefix of Filter",
			rule(enabled, expiresInDay, el("Filter", el("Tag"))):                                 "Filter/Tag[1]: the element Key is missing",
			rule(enabled, expiresInDay, el("Prefix", "a"), el("Filter", oneTag)):                 "move the Prefix into the Filter",
			rule(enabled, expiresInDay, el("Prefix", "a"), el("Filter", el("And", oneTag))):      "move the Prefix into the Filter",
			rule(enabled, el("NoncurrentVersionExpiration", el("NewerNoncurrentVersions", "0"))): "NewerNoncurrentVersions of at least 1",
		},
	} {
		for content, want := range cases {
			requireMessage(t, root, el(root, content), want)
		}
	}
}

// FuzzRefusals checks that every decoder refuses with a short message that has a position, and never with a server error.
func FuzzRefusals(f *testing.F) {
	long := strings.Repeat("a", 4000)
	for root, content := range samples {
		f.Add(el(root, content, content))
	}
	for _, doc := range []string{el(long, el(long)), "<a></" + long + ">", el("a", el("Status", long)), `<?xml version="` + long + `"?>`} {
		f.Add(doc)
	}
	f.Fuzz(func(t *testing.T, doc string) {
		for root, decode := range decoders {
			_, err := decode(doc)
			if e := s3err.From(err); e != nil && (e.Code == s3err.MalformedXML || e.Status == 500) {
				require.Regexp(t, `^Line \d+ of the XML`, e.Message, root)
				require.Less(t, len(e.Message), 2000, root)
			}
		}
	})
}

func TestIgnoredElementsHaveALimit(t *testing.T) {
	decode := func(spare int) error {
		part := el("Part", el("PartNumber", "1"), el("ETag", "e"), strings.Repeat("<Size/>", spare))
		_, err := DecodeCompleteMultipartUpload(strings.NewReader(el("CompleteMultipartUpload", part)))
		return err
	}
	require.NoError(t, decode(32))
	require.ErrorContains(t, decode(33), "too many elements Size; the limit is 32")
}
