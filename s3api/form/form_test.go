package form

import (
	"encoding/base64"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/s3err"

	"github.com/stretchr/testify/require"
)

const (
	contentType = "multipart/form-data; boundary=B"
	ending      = "--B--\r\n"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// fields encodes pairs of a name and a value.
func fields(pairs ...string) (s string) {
	for p := range slices.Chunk(pairs, 2) {
		s += "--B\r\nContent-Disposition: form-data; name=\"" + p[0] + "\"\r\n\r\n" + p[1] + "\r\n"
	}
	return s
}

func namedFile(name, content string) string { return fields(`file"; filename="`+name, content) }

func policyField(text string) string {
	return fields("policy", base64.StdEncoding.EncodeToString([]byte(text)))
}

func withConditions(list string) string {
	return `{"expiration": "2030-01-01T00:00:00.000Z", "conditions": [{"bucket": "bkt"}, ` + list + `]}`
}

// upload takes a body through all steps, and returns the headers and the file.
func upload(body io.Reader) (head.Fields, string, error) {
	f, err := Read(body, contentType)
	if err != nil {
		return nil, "", err
	}
	size, err := f.Check("bkt", now)
	if err != nil {
		return nil, "", err
	}
	h, err := f.Header(1000)
	if err != nil {
		return nil, "", err
	}
	r, err := f.Open(size, -1)
	if err != nil {
		return nil, "", err
	}
	content, err := io.ReadAll(r)
	return h, string(content), err
}

func codeOf(body string) s3err.Code {
	if _, _, err := upload(strings.NewReader(body)); err != nil {
		return s3err.From(err).Code
	}
	return ""
}

func TestFieldsBecomeHeaders(t *testing.T) {
	content := strings.Repeat("\r\n--Bx\r\n-", 20_000)
	body := fields("Key", "k", "ACL", "private", "x-amz-meta-a", "1", "X-Amz-Meta-A", "${filename}", "Content-Type", "",
		"tagging", "<Tagging><TagSet><Tag><Key>a b</Key><Value>+=</Value></Tag></TagSet></Tagging>",
		"referer", "r", "if-match", "*", "x-amz-security-token", "t", "x-amz-copy-source", "b/k") +
		namedFile(`C:\dir\a.txt`, content) + fields("x-amz-meta-late", "1") + ending
	for _, r := range []io.Reader{strings.NewReader(body), iotest.OneByteReader(strings.NewReader(body))} {
		h, got, err := upload(r)
		require.NoError(t, err)
		require.True(t, content == got)
		require.Equal(t, head.Fields{
			{Name: "x-amz-acl", Value: "private"}, {Name: "x-amz-meta-a", Value: "1,a.txt"}, {Name: "x-amz-tagging", Value: "a+b=%2B%3D"},
		}, h)
	}
}

func TestConditions(t *testing.T) {
	for _, c := range []struct {
		conditions, fields string
		want               s3err.Code
	}{
		{`{"aCl": "private"}`, fields("Acl", "private"), ""},
		{`{"acl": "private"}`, fields("acl", "Private"), s3err.AccessDenied},
		{`["eq", "$acl", "private"]`, fields("acl", "private2"), s3err.AccessDenied},
		{`{"acl": "private"}`, "", s3err.AccessDenied},
		{`["starts-with", "$acl", ""]`, "", ""},
		{`["Starts-With", "$key", "u/a."]`, fields("key", "u/${filename}"), ""},
		{`["starts-with", "$key", "u/"], ["starts-with", "$key", "u/b"]`, fields("key", "u/a"), s3err.AccessDenied},
		{`["starts-with", "$content-type", "image/"]`, fields("content-type", "image/png, image/gif"), ""},
		{`["starts-with", "$content-type", "image/"]`, fields("content-type", "image/png,text/html"), s3err.AccessDenied},
		{`{"x-amz-meta-a": "1"}`, fields("x-amz-meta-a", "1", "x-amz-meta-a", "2"), s3err.AccessDenied},
		{`{"key": "\$\v\\$\",]"},`, fields("key", "$\v\\$\",]"), ""},
		{`{"success_action_status": 201}`, fields("success_action_status", "201"), ""},
		{``, fields("x-ignore-a", "1", "x-amz-signature", "s", "x-amz-checksum-crc32", "c"), ""},
		{``, fields("acl", "public-read"), s3err.AccessDenied},
		{`["content-length-range", 3, "3"]`, "", ""},
		{`["content-length-range", 0, 2], ["content-length-range", 0, 9]`, "", s3err.EntityTooLarge},
		{`["content-length-range", 4, 9], ["content-length-range", 0, 9]`, "", s3err.EntityTooSmall},
	} {
		require.Equal(t, c.want, codeOf(policyField(withConditions(c.conditions))+c.fields+namedFile("a.txt", "abc")+ending), c)
	}
}

func TestRefusedPolicies(t *testing.T) {
	code := func(text string) s3err.Code { return codeOf(policyField(text) + fields("file", "") + ending) }
	for _, c := range []string{`{}`, `null`, `{"a": "", "b": ""}`, `{"a": "1", "a": ""}`, `{"a": null}`, `["eq", "$a"]`, `["eq", "a", ""]`,
		`["ends-with", "$a", ""]`, `["content-length-range", -1, 1]`, `["content-length-range", 2, 1]`, `], "conditions": [`, `], "other": [`} {
		require.Equal(t, s3err.InvalidPolicyDocument, code(withConditions(c)), c)
	}
	valid := withConditions("")
	for _, text := range []string{"", "[]", valid + "x", strings.ToUpper(valid), strings.Replace(valid, "T", " ", 1)} {
		require.Equal(t, s3err.InvalidPolicyDocument, code(text), text)
	}
	require.Equal(t, s3err.AccessDenied, code(strings.Replace(valid, "2030", "2029", 1)))
	require.Equal(t, s3err.AccessDenied, code(strings.Replace(valid, `{"bucket": "bkt"},`, "", 1)))
}

func TestErrorsOmitTheToken(t *testing.T) {
	_, _, err := upload(strings.NewReader(policyField(withConditions(`{"x-amz-security-token": "SECRET"}`)) + fields("file", "") + ending))
	require.ErrorContains(t, err, "x-amz-security-token")
	require.NotContains(t, err.Error(), "SECRET")
}

func TestRefusedBodies(t *testing.T) {
	file, long := fields("file", "abc"), strings.Repeat("x", 2*maxFieldBytes)
	for want, bodies := range map[s3err.Code][]string{
		s3err.InvalidArgument: {
			fields("key", "k"), file + file, fields("key", "a", "KEY", "b") + file, fields("x-amz-meta-a b", "1") + file,
			fields("x-amz-checksum-algorithm", "SHA1", "x-amz-checksum-crc32", "c") + file,
		},
		s3err.MaxPostPreDataLengthExceededError: {
			fields("a", long) + file, fields(long, "") + file, file + fields("a", long), file + ending + long,
			strings.Repeat("\r\n", maxFieldBytes) + file, strings.Repeat(fields("x-ignore-a", ""), maxFields+1) + file,
			fields("a", strings.Repeat(filenameVariable, 1000)) + namedFile(long[:1000], ""),
		},
		s3err.MalformedPOSTRequest: {fields("", "") + file, file + "x"},
		s3err.MalformedXML:         {fields("tagging", "<a/>") + file},
		s3err.MetadataTooLarge:     {fields("cache-control", long[:1000]) + file},
	} {
		for i, body := range bodies {
			require.Equal(t, want, codeOf(body+ending), "body %d", i)
		}
	}
}

func TestInterruptedBodyNeverEnds(t *testing.T) {
	body, cut := fields("key", "k", "file", "abc", "submit", "")+ending, s3err.New(s3err.IncompleteBody)
	for n := range len(body) + 1 {
		_, _, err := upload(io.MultiReader(strings.NewReader(body[:n]), iotest.ErrReader(cut)))
		require.ErrorIs(t, err, cut, "after %d bytes", n)
	}
}

// FuzzForm checks that errors are the client's, that headers are safe, and that the size of reads has no effect on a file.
func FuzzForm(f *testing.F) {
	f.Add(withConditions(`["starts-with", "$x-amz-meta-a", "\$"], ["content-length-range", 1, 9]`),
		fields("x-amz-meta-a", "$${filename}")+namedFile("a", "abc")+ending)
	f.Add("", fields("acl", "private", "tagging", "<Tagging><TagSet/></Tagging>", "file", "\r\n--Bx", "submit", "")+ending)
	f.Fuzz(func(t *testing.T, policy, body string) {
		if policy != "" {
			body = policyField(policy) + body
		}
		h, content, err := upload(iotest.OneByteReader(strings.NewReader(body)))
		if err != nil {
			require.Less(t, s3err.From(err).Status, 500, err)
			return
		}
		for _, field := range h {
			require.False(t, strings.ContainsAny(field.Name+field.Value, "\r\n\x00"))
		}
		require.Contains(t, body, content)
		_, whole, err := upload(strings.NewReader(body))
		require.NoError(t, err)
		require.Equal(t, content, whole)
	})
}

// Regression: a field of 30 KB became a Location of 90 KB, which nginx took for a failure of the server.
func TestALongRedirectIsIgnored(t *testing.T) {
	status := func(path string) int {
		f := Form{Fields: head.Fields{{Name: "success_action_redirect", Value: "http://a/" + path}}}
		return f.Success().Status
	}
	require.Equal(t, 303, status(strings.Repeat("a", maxRedirect/2)))
	require.Equal(t, 204, status(strings.Repeat("^", maxRedirect/2)))
}
