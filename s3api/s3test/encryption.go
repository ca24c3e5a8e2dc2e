package s3test

import (
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	sseHeader      = "x-amz-server-side-encryption"
	customerPrefix = sseHeader + "-customer-"
	sourcePrefix   = "x-amz-copy-source-server-side-encryption-customer-"
)

// customerKey returns the headers for a key of SSE-C.
func customerKey(prefix string, seed byte) []string {
	key := pattern(32, seed)
	return pairs(prefix+"algorithm", "AES256", prefix+"key", base64.StdEncoding.EncodeToString(key), prefix+"key-md5", md5Base64(key))
}

// encryption has the headers that write an object, that read it, and that copy it.
type encryption struct {
	name                string
	write, read, source []string
}

func encryptions() []encryption {
	context := base64.StdEncoding.EncodeToString([]byte(`{"team":"a"}`))
	return []encryption{
		{name: "none"},
		{name: "s3", write: pairs(sseHeader, "AES256")},
		{name: "kms", write: pairs(sseHeader, "aws:kms", sseHeader+"-context", context, sseHeader+"-bucket-key-enabled", "true")},
		{"c1", customerKey(customerPrefix, 1), customerKey(customerPrefix, 1), customerKey(sourcePrefix, 1)},
		{"c2", customerKey(customerPrefix, 2), customerKey(customerPrefix, 2), customerKey(sourcePrefix, 2)},
	}
}

// shownBy checks that a response reports exactly this encryption.
func (e encryption) shownBy(t testing.TB, a answer) answer {
	t.Helper()
	require.Less(t, a.status, 300, a.text())
	want := h(e.write...)
	for _, name := range pairs(sseHeader, sseHeader+"-bucket-key-enabled", customerPrefix+"algorithm", customerPrefix+"key-md5") {
		require.Equal(t, want[name], a.header.Get(name), "%s: %s", e.name, name)
	}
	require.Equal(t, e.name == "kms", strings.HasPrefix(a.header.Get(sseHeader+"-aws-kms-key-id"), "arn:aws:kms:"), e.name)
	require.Empty(t, a.header.Get(customerPrefix+"key"))
	return a
}

// testEncryptedWrites writes with each encryption in each way, and reads the object back.
func testEncryptedWrites(t *testing.T, s *suite) {
	b := s.bucket(t)
	for _, e := range encryptions() {
		has := func(want string) {
			t.Helper()
			e.shownBy(t, s.head(t, b, "k", e.read...))
			require.Equal(t, want, e.shownBy(t, s.get(t, b, "k", e.read...)).text())
		}
		a := e.shownBy(t, s.put(t, b, "k", "put", e.write...))
		require.Equal(t, h(e.write...)[sseHeader+"-context"], a.header.Get(sseHeader+"-context"))
		has("put")
		require.Equal(t, "ut", e.shownBy(t, s.get(t, b, "k", append(pairs("Range", "bytes=1-"), e.read...)...)).text())
		s.ok(t, taggingCall(b, "k", "needs", "no key"))
		e.shownBy(t, s.ok(t, formCall(b, s.signForm(b, h(append(pairs("key", "k"), e.write...)...)), "form")))
		has("form")
		e.shownBy(t, s.do(t, s.presign(t, call{method: "PUT", bucket: b, key: "k", body: []byte("url"), header: h(e.write...)}, 600)))
		has("url")

		for _, completion := range [][]string{nil, e.read} {
			id := s.initiate(t, b, "k", e.write...)
			part := e.shownBy(t, s.part(t, b, "k", id, 1, []byte("part"), e.read...))
			s.ok(t, call{method: "GET", bucket: b, key: "k", query: "uploadId=" + id, header: h(completion...)})
			a = s.ok(t, completeCall(b, "k", id, completeBody(part.etag()), completion...))
			require.Equal(t, h(e.write...)[sseHeader], a.header.Get(sseHeader))
			has("part")
		}
	}
}

func testEncryptedCopies(t *testing.T, s *suite) {
	b := s.bucket(t)
	for _, from := range encryptions() {
		for _, to := range encryptions() {
			s.put(t, b, "k", "content", append(pairs("x-amz-meta-a", "b"), from.write...)...)
			id := s.initiate(t, b, "parts", to.write...)
			part := to.shownBy(t, s.ok(t, partCopyCall(b, "parts", id, 1, b+"/k", slices.Concat(from.source, to.read)...)))
			s.ok(t, completeCall(b, "parts", id, completeBody(strings.Trim(parse[struct{ ETag string }](t, part).ETag, `"`))))
			require.Equal(t, "content", to.shownBy(t, s.get(t, b, "parts", to.read...)).text())

			for _, key := range pairs("copy", "k") {
				c := copyCall(b, key, b+"/k", slices.Concat(from.source, to.write)...)
				if key == "k" && len(from.source)+len(to.write) == 0 {
					s.fails(t, c, 400, "InvalidRequest")
					continue
				}
				to.shownBy(t, s.ok(t, c))
				a := to.shownBy(t, s.get(t, b, key, to.read...))
				require.Equal(t, pairs("content", "b"), pairs(a.text(), a.header.Get("x-amz-meta-a")))
			}
		}
	}
}

func testCustomerKeys(t *testing.T, s *suite) {
	b, right, wrong := s.bucket(t), customerKey(customerPrefix, 1), customerKey(customerPrefix, 2)
	s.put(t, b, "plain", "v")
	encrypted, plain := s.initiate(t, b, "parts", right...), s.initiate(t, b, "parts")
	for _, content := range pairs("", "secret") {
		s.put(t, b, "k", content, right...)
		for _, c := range []struct {
			key          string
			read, source []string
			status       int
			code         string
		}{
			{"k", nil, nil, 400, "InvalidRequest"},
			{"k", wrong, customerKey(sourcePrefix, 2), 403, "AccessDenied"},
			{"plain", right, customerKey(sourcePrefix, 1), 400, "InvalidRequest"},
		} {
			s.fails(t, objectCall("HEAD", b, c.key, c.read...), c.status, "")
			read := objectCall("GET", b, c.key, append(pairs("x-amz-object-attributes", "ETag"), c.read...)...)
			for _, read.query = range pairs("", "partNumber=1", "attributes") {
				s.fails(t, read, c.status, c.code)
			}
			s.fails(t, copyCall(b, "copy", b+"/"+c.key, c.source...), c.status, c.code)
			s.fails(t, partCopyCall(b, "parts", plain, 1, b+"/"+c.key, c.source...), c.status, c.code)
		}
	}
	for _, c := range [][]string{{encrypted}, append(pairs(encrypted), wrong...), append(pairs(plain), right...), {plain, sseHeader, "AES256"}} {
		s.fails(t, partCall(b, "parts", c[0], 1, []byte("v"), c[1:]...), 400, "InvalidRequest")
		s.fails(t, partCopyCall(b, "parts", c[0], 1, b+"/plain", c[1:]...), 400, "InvalidRequest")
	}

	// The signer of a URL need not know the key, but must name the algorithm.
	for signed, status := range map[int]int{0: 403, 2: 200} {
		req := s.presign(t, objectCall("GET", b, "k", right[:signed]...), 600)
		for name, value := range h(right...) {
			req.Header.Set(name, value)
		}
		require.Equal(t, status, s.do(t, req).status)
	}
}

func testRefusedEncryption(t *testing.T, s *suite) {
	b, key := s.bucket(t), customerKey(customerPrefix, 1)
	s.put(t, b, "k", "stays")
	with := func(header ...string) []string { return slices.Concat(key, header) }
	for code, headers := range map[string][][]string{
		"InvalidArgument": {
			{sseHeader, "aes:kms"}, {sseHeader + "-aws-kms-key-id", "a"}, {sseHeader, "AES256", sseHeader + "-aws-kms-key-id", "a"},
			{sseHeader + "-context", "e30="}, {sseHeader, "aws:kms", sseHeader + "-context", "{}"}, {sseHeader, "aws:kms", sseHeader + "-context", "WzFd"},
			{sseHeader, "aws:kms", sseHeader + "-bucket-key-enabled", "maybe"},
			key[:2], key[:4], key[2:], key[4:], {key[2], ""}, with(sseHeader, "AES256"),
			with(key[2], key[3][:40]), with(key[2], key[3]+"!"), with(key[4], key[3]),
		},
		"InvalidEncryptionAlgorithmError": {with(key[0], key[3])},
	} {
		for _, header := range headers {
			upload := call{method: "POST", bucket: b, key: "k", query: "uploads", header: h(header...)}
			for _, c := range []call{objectCall("PUT", b, "k", header...), upload, copyCall(b, "copy", b+"/k", header...)} {
				require.NotContains(t, s.fails(t, c, 400, code).text(), key[3][:40])
			}
		}
	}
	s.fails(t, objectCall("GET", b, "k", sseHeader, "AES256"), 400, "InvalidArgument")
	require.Equal(t, "stays", s.get(t, b, "k").text())
}

// testKeysInErrors causes the errors that repeat a part of the request.
func testKeysInErrors(t *testing.T, s *suite) {
	b, key := s.bucket(t), customerKey(customerPrefix, 1)
	mistaken := &suite{Target: s.Target, base: s.base}
	mistaken.SecretKey = "another secret"
	inHeader := copyCall(b, "k", b+"/k", slices.Concat(key, customerKey(sourcePrefix, 1))...)
	inQuery := call{method: "GET", bucket: b, key: "k", query: http.CanonicalHeaderKey(key[2]) + "=" + escape(key[3])}
	fields := mistaken.signForm(b, h(append(pairs("key", "k"), key...)...))
	for _, req := range []*http.Request{
		mistaken.request(t, inHeader), mistaken.presignV2(t, inHeader, 600), mistaken.presign(t, inQuery, 600), s.request(t, formCall(b, fields, "v")),
		s.request(t, call{method: "GET", bucket: b, query: inQuery.query + "%00", anonymous: true}),
	} {
		text := s.do(t, req).text()
		require.Contains(t, text, "(hidden)")
		for _, secret := range pairs(key[3], escape(key[3]), fields["Policy"]) {
			require.NotContains(t, text, secret)
		}
	}
}

func encryptionCall(bucket, rule string) call {
	return documentCall(bucket, "", "encryption", "<ServerSideEncryptionConfiguration><Rule>"+rule+"</Rule></ServerSideEncryptionConfiguration>")
}

func byDefault(algorithm, more string) string {
	return "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>" + algorithm + "</SSEAlgorithm>" + more + "</ApplyServerSideEncryptionByDefault>"
}

func testBucketEncryption(t *testing.T, s *suite) {
	b, all := s.bucket(t), encryptions()
	get, remove := call{method: "GET", bucket: b, query: "encryption"}, call{method: "DELETE", bucket: b, query: "encryption"}
	for rule, e := range map[string]encryption{byDefault("AES256", ""): all[1], byDefault("aws:kms", "") + "<BucketKeyEnabled>true</BucketKeyEnabled>": all[2]} {
		all[0].shownBy(t, s.put(t, b, "old", "v"))
		s.ok(t, encryptionCall(b, rule))
		require.Contains(t, s.ok(t, get).text(), rule)
		all[0].shownBy(t, s.get(t, b, "old"))
		for _, c := range []call{
			objectCall("PUT", b, "k"), copyCall(b, "k", b+"/old"), copyCall(b, "old", b+"/old"),
			{method: "POST", bucket: b, key: "k", query: "uploads"}, formCall(b, s.signForm(b, h("key", "k")), "v"),
		} {
			e.shownBy(t, s.ok(t, c))
		}
		for _, other := range all[1:] {
			other.shownBy(t, s.put(t, b, "k", "v", other.write...))
		}
		require.Equal(t, 204, s.ok(t, remove).status)
		e.shownBy(t, s.get(t, b, "old"))
	}
	s.fails(t, encryptionCall(b, ""), 400, "MalformedXML")
	s.fails(t, encryptionCall(b, byDefault("ROT13", "")), 400, "MalformedXML")
	s.fails(t, encryptionCall(b, byDefault("AES256", "<KMSMasterKeyID>a</KMSMasterKeyID>")), 400, "InvalidArgument")
	s.fails(t, encryptionCall(b, byDefault("aws:kms:dsse", "")), 501, "NotImplemented")
	s.fails(t, get, 404, "ServerSideEncryptionConfigurationNotFoundError")

	const blocked = "<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>"
	s.put(t, b, "k", "v", all[3].write...)
	s.ok(t, encryptionCall(b, blocked))
	require.Contains(t, s.ok(t, get).text(), blocked)
	s.fails(t, objectCall("PUT", b, "k", all[3].write...), 403, "AccessDenied")
	require.Equal(t, "v", s.get(t, b, "k", all[3].read...).text())
}
