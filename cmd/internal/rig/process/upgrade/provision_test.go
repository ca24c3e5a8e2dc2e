//go:build upgrade

package upgrade

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// provisioning uses each kind of entry and setting. NAME- stands for the prefix of its names.
const provisioning = `
buckets:
  - NAME-logs
  - name: NAME-site
    public: true
    encryption: sse-s3
    cors:
      - {origins: ["https://app.example.com"], methods: [GET, PUT], headers: ["*"], expose: [ETag], max-age: 60}
  - name: NAME-backups
    versioned: true
    quota: 500GiB
    encryption: sse-kms:NAME-backups
    lifecycle:
      - {noncurrent-days: 30, keep-versions: 3}
      - {prefix: tmp/, expire-days: 7, abort-upload-days: 2}
policies:
  - name: NAME-no-deletes
    document:
      Version: "2012-10-17"
      Statement:
        - {Effect: Deny, Action: "s3:DeleteObject", Resource: "arn:aws:s3:::NAME-backups/*"}
users:
  - name: NAME-backup
    readwrite: [NAME-backups]
    readonly: [NAME-logs]
    policies: [NAME-no-deletes]
    keys:
      - {access-key: NAME-full, secret-key: provisioned-secret}
      - access-key: NAME-narrow
        secret-key: provisioned-secret
        expires: 2099-01-01
        policy: '{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::NAME-logs/*"}}'
      - {access-key: NAME-revoked, secret-key: provisioned-secret}
`

func provisioningFile(t *testing.T, prefix string) string {
	return tempFile(t, strings.ReplaceAll(provisioning, "NAME-", prefix))
}

// apply runs `catena apply`, and returns its changes.
func (h *host) apply(args ...string) []map[string]any {
	h.t.Helper()
	var result struct{ Changes []map[string]any }
	require.NoError(h.t, json.Unmarshal([]byte(h.run(with([]string{"apply", "--json"}, args...)...)), &result))
	return result.Changes
}

func (w *writer) writeProvisioned() {
	file := provisioningFile(w.t, w.prefix)
	require.NotEmpty(w.t, w.apply(file))
	w.useProvisioned(file, w.prefix)
}

// useProvisioned records what a provisioning file has created. Later binaries must find nothing to change in it.
func (w *writer) useProvisioned(file, prefix string) {
	logs, site, backups := prefix+"logs", prefix+"site", prefix+"backups"
	w.buckets = append(w.buckets, logs, site, backups)
	w.provisioned = append(w.provisioned, file)
	keys := func(name string) *credentials.Value {
		return &credentials.Value{AccessKeyID: prefix + name, SecretAccessKey: "provisioned-secret"}
	}
	log, page, backup := w.put(logs, "key", 10), w.put(site, "key", 10), w.put(backups, "key", 10)
	require.Contains(w.t, backup.header.Get(sse+"-Aws-Kms-Key-Id"), backups)

	w.run("key", "disable", prefix+"revoked")
	revoked := request{method: "GET", target: log.path(), keys: keys("revoked")}
	w.await("the key to be disabled", func() bool { return strings.Contains(w.answer(revoked), "InvalidAccessKeyId") })
	w.remember(revoked, "InvalidAccessKeyId")
	w.remember(request{method: "GET", target: page.path(), keys: &credentials.Value{}}, "200")
	w.remember(request{method: "GET", target: backup.path(), keys: keys("full")}, "200")
	w.remember(request{method: "DELETE", target: backup.path(), keys: keys("full")}, "AccessDenied")
	w.remember(request{method: "PUT", target: log.path(), keys: keys("full")}, "AccessDenied")
	w.remember(request{method: "GET", target: log.path(), keys: keys("narrow")}, "200")
	w.remember(request{method: "GET", target: backup.path(), keys: keys("narrow")}, "AccessDenied")
	w.remember(request{method: "GET", target: "/" + site + "?cors"}, "app.example.com")
	w.remember(request{method: "GET", target: "/" + backups + "?lifecycle"}, "provision-2")
}
