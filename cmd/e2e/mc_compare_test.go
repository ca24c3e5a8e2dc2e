package e2e

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A probe is a method, a target and an optional body. None changes the outcome of another.

const probeTags = " <Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"

var s3Probes = []string{
	"GET /", "HEAD /data", "PUT /data", "DELETE /data", "GET /data", "GET /data?list-type=2&prefix=home%2F", "GET /data?list-type=2&prefix=",
	"GET /data?versions", "GET /data?uploads", "GET /data?location", "GET /data?acl", "GET /data?tagging", "GET /data?lifecycle",
	"GET /data?policy", "PUT /data?policy malformed", "DELETE /data?policy", "GET /data?versioning",
	"PUT /data?versioning <VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
	"GET /data/k", "GET /data/home/k", "GET /data/k?versionId=V", "GET /data/k?acl", "GET /data/home/k?acl", "GET /data/k?attributes",
	"PUT /data/new x", "PUT /data/home/new x", "POST /data/new?uploads", "DELETE /data/new", "DELETE /data/new?versionId=V",
	"POST /data?delete <Delete><Object><Key>new</Key></Object></Delete>",
	"GET /data/k?tagging", "GET /data/k?tagging&versionId=V", "PUT /data/k?tagging" + probeTags, "PUT /data/k?tagging&versionId=V" + probeTags,
	"DELETE /data/k?tagging", "DELETE /data/k?tagging&versionId=V",
}

var otherBucketProbes = []string{"GET /public/k", "PUT /public/new x", "GET /inbox/k", "PUT /inbox/new x"}

var adminProbes = []string{
	"GET /minio/admin/v3/info", "GET /minio/admin/v3/groups", "GET /minio/admin/v3/group?group=team", "GET /minio/admin/v3/list-users",
	"GET /minio/admin/v3/user-info?accessKey=app", "PUT /minio/admin/v3/set-user-status?accessKey=disabled&status=disabled",
	"DELETE /minio/admin/v3/remove-user?accessKey=nobody", "GET /minio/admin/v3/list-service-accounts?user=app",
	"GET /minio/admin/v3/list-canned-policies", "GET /minio/admin/v3/get-bucket-quota?bucket=data",
	"PUT /minio/admin/v3/set-bucket-quota?bucket=inbox {}",
	"PUT /minio/admin/v3/set-user-or-group-policy?isGroup=true&policyName=app&userOrGroup=team",
	`PUT /minio/admin/v3/update-group-members {"group":"team","members":["member"]}`,
	`PUT /minio/admin/v3/add-canned-policy?name=new {"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"admin:GetUser"}]}`,
}

func (s mcStore) try(keys printedPair, probe string) (status int, answer string, err error) {
	method, rest, _ := strings.Cut(probe, " ")
	target, body, _ := strings.Cut(rest, " ")
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.url+target, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	req.Close = true // MinIO drops some connections after a refusal, without announcing it
	sum := md5.Sum([]byte(body))
	req.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	if strings.HasSuffix(target, "?attributes") {
		req.Header.Set("X-Amz-Object-Attributes", "ETag")
	}
	region := "us-east-1"
	if strings.HasPrefix(target, "/minio/admin/") {
		region = ""
	}
	session, ok := s.sessions[keys.access]
	if ok {
		keys = printedPair{session.AccessKeyID, session.SecretAccessKey}
	}
	res, err := http.DefaultClient.Do(signer.SignV4(*req, keys.access, keys.secret, session.SessionToken, region))
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return res.StatusCode, string(text), err
}

func (s mcStore) send(keys printedPair, probe string) (status int, answer string) {
	status, answer, err := s.try(keys, probe)
	require.NoError(s.t, err, probe)
	require.Less(s.t, status, 500, "%s: %s", probe, answer)
	return status, answer
}

// comparison collects the requests that only one of the stores allows.
type comparison struct {
	theirs, ours   mcStore
	versions       map[string]string // of data/k, by URL
	differences    []string
	total, allowed int
}

func newComparison(theirs, ours mcStore) *comparison {
	c := &comparison{theirs: theirs, ours: ours, versions: map[string]string{}}
	for _, s := range []mcStore{theirs, ours} {
		for _, object := range []string{"data/k", "data/home/k", "public/k", "inbox/k"} {
			s.send(s.root, "PUT /"+object+" x")
		}
		_, list := s.send(s.root, "GET /data?versions&prefix=k")
		c.versions[s.url] = regexp.MustCompile(`<VersionId>([^<]+)`).FindStringSubmatch(list)[1]
	}
	return c
}

func (c *comparison) allows(s mcStore, keys printedPair, probe string) bool {
	status, answer := s.send(keys, strings.Replace(probe, "versionId=V", "versionId="+c.versions[s.url], 1))
	if strings.Contains(answer, "<DeleteResult") {
		return strings.Contains(answer, "<Deleted>")
	}
	return status != http.StatusForbidden
}

func (c *comparison) compare(name string, keys printedPair, probes []string) {
	for _, probe := range probes {
		request := strings.Join(strings.Fields(probe)[:2], " ")
		theirs, ours := c.allows(c.theirs, keys, probe), c.allows(c.ours, keys, probe)
		switch c.total++; {
		case theirs && ours:
			c.allowed++
		case theirs:
			c.differences = append(c.differences, "only MinIO: "+request+": "+name)
		case ours && c.allows(c.theirs, printedPair{}, probe):
			c.differences = append(c.differences, "at MinIO only unsigned: "+request+": "+name)
		case ours:
			c.differences = append(c.differences, "only Catena: "+request+": "+name)
		}
	}
}

// check requires that the regular expressions in some files explain all differences, and that each explains one.
func (c *comparison) check(files ...string) {
	t := c.ours.t
	t.Logf("%d requests, %d allowed by both, %d differ", c.total, c.allowed, len(c.differences))
	var text []byte
	for _, file := range files {
		lines, err := os.ReadFile(file)
		require.NoError(t, err)
		text = append(text, lines...)
	}
	left := slices.Sorted(slices.Values(c.differences))
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			before := len(left)
			left = slices.DeleteFunc(left, regexp.MustCompile("^"+line+"$").MatchString)
			t.Logf("%d times %s", before-len(left), line)
			assert.Less(t, len(left), before, "no difference matches %s", line)
		}
	}
	if len(left) > 0 {
		t.Errorf("unexpected differences:\n%s", strings.Join(left, "\n"))
	}
}
