package s3test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	classHeader = "x-amz-storage-class"
	codedClass  = "STANDARD_IA"

	transitionRules = `<Rule><ID>a</ID><Filter></Filter><Status>Enabled</Status><Transition><Days>0</Days><StorageClass>STANDARD_IA</StorageClass></Transition>` +
		`<NoncurrentVersionTransition><NoncurrentDays>2</NoncurrentDays><StorageClass>STANDARD_IA</StorageClass>` +
		`<NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionTransition></Rule>` +
		`<Rule><ID>b</ID><Filter></Filter><Status>Enabled</Status>` +
		`<Transition><Date>2099-01-01T00:00:00.000Z</Date><StorageClass>STANDARD_IA</StorageClass></Transition></Rule>`
)

// RunWithoutCoding tests the storage classes of an endpoint that has not enabled erasure coding.
func RunWithoutCoding(t *testing.T, target Target) {
	s := newSuite(t, target)
	b := s.bucket(t)
	require.Contains(t, s.fails(t, lifecycleCall(b, transitionRules), 400, "InvalidStorageClass").text(), "catena coding enable")
	s.requireClass(t, "", append(foreignClasses(), codedClass)...)
}

// RunWithCodingByDefault tests the storage classes of an endpoint whose default class is STANDARD_IA.
func RunWithCodingByDefault(t *testing.T, target Target) {
	s := newSuite(t, target)
	s.requireClass(t, codedClass, foreignClasses()...)
	s.requireClass(t, "", "STANDARD")
}

// foreignClasses returns the classes that select the default.
func foreignClasses() []string {
	return pairs("REDUCED_REDUNDANCY", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR")
}

// requireClass writes objects in every way with each of the classes. They must report the class want, which is empty for STANDARD.
func (s *suite) requireClass(t *testing.T, want string, classes ...string) {
	b, large := s.bucket(t), strings.Repeat("x", 1<<20)
	for _, class := range classes {
		s.put(t, b, "put", large, classHeader, class)
		s.ok(t, copyCall(b, "copy", b+"/put", classHeader, class))
		s.ok(t, formCall(b, s.signForm(b, h("key", "form", classHeader, class)), large))
		id := s.initiate(t, b, "parts", classHeader, class)
		element := "<StorageClass>" + cmp.Or(want, "STANDARD") + "<"
		require.Contains(t, s.ok(t, call{method: "GET", bucket: b, query: "uploads"}).text(), element, class)
		s.complete(t, b, "parts", id, s.part(t, b, "parts", id, 1, []byte(large)).etag())
		keys := pairs("put", "copy", "form", "parts")
		for _, key := range keys {
			require.Equal(t, want, s.head(t, b, key).header.Get(classHeader), "%s with %s", key, class)
		}
		require.Equal(t, len(keys), strings.Count(s.ok(t, call{method: "GET", bucket: b}).text(), element), class)
	}
}

// RunWithCoding tests the storage classes of an endpoint with erasure coding. Its default class must be STANDARD.
func RunWithCoding(t *testing.T, target Target) {
	s := newSuite(t, target)
	s.requireClass(t, "", foreignClasses()[0])
	b, large := s.bucket(t), strings.Repeat("x", 1<<20)
	s.put(t, b, "put", large, classHeader, codedClass)
	s.put(t, b, "small", large[1:], classHeader, codedClass)
	s.put(t, b, "changed", large)
	s.ok(t, copyCall(b, "changed", b+"/changed", classHeader, codedClass))
	s.ok(t, copyCall(b, "copy", b+"/put"))
	s.ok(t, formCall(b, s.signForm(b, h("key", "form", classHeader, codedClass)), large))
	for key, isCoded := range map[string]bool{"put": true, "small": false, "changed": true, "copy": false, "form": true} {
		header, element := "", "STANDARD"
		if isCoded {
			header, element = codedClass, codedClass
		}
		require.Equal(t, header, s.head(t, b, key).header.Get(classHeader), key)
		require.Equal(t, header, s.get(t, b, key).header.Get(classHeader), key)
		require.Equal(t, element, s.attributes(t, b, key, "StorageClass").StorageClass, key)
		for _, listing := range []string{"list-type=2", "versions"} {
			require.Contains(t, s.ok(t, call{method: "GET", bucket: b, query: listing + "&prefix=" + key}).text(), ">"+element+"</StorageClass>", key)
		}
	}
	s.ok(t, call{method: "POST", bucket: b, key: "upload", query: "uploads", header: h(classHeader, codedClass)})
	require.Contains(t, s.ok(t, call{method: "GET", bucket: b, query: "uploads"}).text(), codedClass)
	s.ok(t, lifecycleCall(b, transitionRules))
	require.Contains(t, s.ok(t, call{method: "GET", bucket: b, query: "lifecycle"}).text(), transitionRules)
	s.ok(t, lifecycleCall(b, strings.Replace(transitionRules, "<Days>0</Days>", "", 1))) // as minio-go sends it
	require.Contains(t, s.ok(t, call{method: "GET", bucket: b, query: "lifecycle"}).text(), transitionRules)
}
