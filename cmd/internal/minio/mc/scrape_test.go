package mc

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/iam"
	"catena/s3api/sigv4"
)

const clusterMetrics = metricsV2 + "cluster"

func signToken(algorithm string, h func() hash.Hash, secret, claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"`+algorithm+`","typ":"JWT"}`)) + "." + encode([]byte(claims))
	mac := hmac.New(h, []byte(secret))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}

func claimsOf(id string) string {
	return fmt.Sprintf(`{"iss":"prometheus","sub":%q,"exp":9000000000}`, id)
}

func tokenOf(key iam.Key) string {
	return signToken("HS512", sha512.New, key.Secret, claimsOf(key.ID))
}

// scrape returns the status line and the body.
func (c client) scrape(path, token string) (status, page string) {
	req, err := http.NewRequest("GET", c.Endpoint+path, nil)
	require.NoError(c.t, err)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := http.DefaultClient.Do(req)
	require.NoError(c.t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	require.NoError(c.t, err)
	return res.Status, string(body)
}

func TestTokenIsCheckedLikeAKey(t *testing.T) {
	root := newRoot(t)
	right := statement("Allow", "admin:Prometheus")
	user := root.addUser("user", right)
	ofUser := func(claims string) string { return signToken("HS512", sha512.New, user.key.Secret, claims) }
	works := func(c client) string {
		status, page := root.scrape(clusterMetrics, tokenOf(c.key))
		require.Equal(t, "200 OK", status, c.key.ID)
		require.Contains(t, page, "minio_cluster_drive_offline_total")
		return tokenOf(c.key)
	}
	works(root)
	works(user)
	root.want(200, "PUT add-service-account", `{"accessKey":"long","secretKey":"`+strings.Repeat("s", 128)+`"}`)
	works(client{key: iam.Key{ID: "long", Secret: strings.Repeat("s", 128)}})
	_, tenant, err := root.Directory.CreateAccount(t.Context(), "tenant")
	require.NoError(t, err)
	none := signToken("none", sha512.New, "", claimsOf("user"))
	refused := map[string]string{
		"no token":       "",
		"no JWT":         "text",
		"unknown key":    tokenOf(root.as("unknown").key),
		"wrong secret":   signToken("HS512", sha512.New, "another", claimsOf("user")),
		"HS256":          signToken("HS256", sha256.New, user.key.Secret, claimsOf("user")),
		"no algorithm":   none[:strings.LastIndex(none, ".")+1],
		"expired":        ofUser(`{"iss":"prometheus","sub":"user","exp":1000}`),
		"endless":        ofUser(`{"iss":"prometheus","sub":"user"}`),
		"another issuer": ofUser(`{"iss":"console","sub":"user","exp":9000000000}`),
		"another right":  tokenOf(root.addUser("other", statement("Allow", "s3:*", "admin:ServerInfo")).key),
		"limited key":    tokenOf(root.addKey("limited", `"policy":`+policyOf(statement("Allow", "s3:*"))).key),
		"tenant":         tokenOf(tenant),
		"disabled user":  works(root.addUser("disabled", right)),
		"disabled key":   works(root.addKey("off", `"name":"n"`)),
		"removed key":    works(root.addKey("removed", `"name":"n"`)),
		"older secret":   works(root.addKey("rotated", `"name":"n"`)),
		"expired key":    works(root.addKey("expiring", `"name":"n"`)),
	}
	root.want(200, "PUT set-user-status?accessKey=disabled&status=disabled", "")
	root.want(204, "POST update-service-account?accessKey=off", `{"newStatus":"off"}`)
	root.want(204, "DELETE delete-service-account?accessKey=removed", "")
	root.want(204, "POST update-service-account?accessKey=rotated", `{"newSecretKey":"another-secret"}`)
	end := time.Now().Add(2 * time.Second).Truncate(time.Second)
	root.want(204, "POST update-service-account?accessKey=expiring", `{"newExpiration":"`+end.Format(time.RFC3339)+`"}`)
	time.Sleep(time.Until(end))
	for name, token := range refused {
		status, page := root.scrape(clusterMetrics, token)
		require.Regexp(t, "^403 Forbidden: .*token", status, name)
		require.NotContains(t, page, "minio_", name)
	}
}

func TestWrongTokensArePaced(t *testing.T) {
	root := newRoot(t)
	root.addUser("user", statement("Allow", "admin:Prometheus"))
	began := time.Now()
	for range 5 + 2 {
		status, _ := root.scrape(clusterMetrics, tokenOf(iam.Key{ID: "user", Secret: "a guess"}))
		require.Contains(t, status, "403")
	}
	require.GreaterOrEqual(t, time.Since(began), 500*time.Millisecond)
}

func TestTokenOpensOnlyTheMetrics(t *testing.T) {
	root := newRoot(t)
	root.put("/minio", "/minio/key")
	for _, path := range []string{"/", "/minio/key", "/minio?replication-metrics", pathPrefix + "v3/info", metricsV2 + "../../key", metricsV3 + "x"} {
		status, _ := root.scrape(path, tokenOf(root.key))
		require.Regexp(t, "^(40.|501)", status, path)
	}
}

func TestEachJobHasMetricsOrARefusal(t *testing.T) {
	root := newGateway(t, true)
	root.put("/data")
	for path, want := range map[string]string{
		metricsV2 + "cluster": "minio_cluster_health_erasure_set_status{", metricsV2 + "bucket": "minio_bucket_usage_total_bytes{",
		metricsV2 + "node": "minio_node_drive_total{", metricsV2 + "resource": "minio_node_drive_total{",
		metricsV3: "minio_cluster_health_nodes_offline_count 0", metricsV3 + "/cluster": "minio_cluster_erasure_set_health{",
		metricsV3 + "/system/": "minio_system_drive_count{", metricsV3 + "/cluster/usage/objects": "minio_cluster_usage_objects_buckets_count 1",
	} {
		_, page := root.scrape(path, "")
		require.Contains(t, page, want, path)
	}
	for _, path := range []string{metricsV1, metricsV2, metricsV3 + "/api", metricsV3 + "/clus", metricsV3 + "/bucket/api/data", metricsV3 + "?list"} {
		status, _ := root.scrape(path, "any")
		require.Regexp(t, "^501 .*`catena server --admin`", status, path)
	}
}

func TestOnlyWhatShouldWorkCountsAsOffline(t *testing.T) {
	f := facts{status: adminapi.Status{
		Node:  "a",
		Nodes: []adminapi.Node{{ID: "a", Address: "a:1", Alive: true}, {ID: "lost", Address: "b:1"}, {ID: "drained", Address: "c:1", Drained: true}},
		Stores: []adminapi.Store{
			{Node: "a", State: "live", Alive: true}, {Node: "a", State: "live", Alive: true, Inaccessible: true}, {Node: "a", State: "replaced"},
			{Node: "lost", State: "absent"}, {Node: "drained", State: "absent", Drained: true},
		},
	}}
	page, err := f.render(clusterMetrics, groupsAt(clusterMetrics))
	require.NoError(t, err)
	for _, line := range []string{
		`minio_cluster_nodes_offline_total{server="a:1"} 1`, `minio_cluster_drive_offline_total{server="a:1"} 2`,
		`minio_cluster_drive_total{server="a:1"} 3`, `minio_node_drive_offline_total{server="b:1"} 1`,
	} {
		require.Contains(t, string(page), line+"\n")
	}
}

// A token passes only with the claims and the secret of its key.
func FuzzVerifyToken(f *testing.F) {
	key := iam.Key{ID: "user", Secret: "user-secret"}
	keys := sigv4.Static{key.ID: {SecretKey: key.Secret, Principal: sigv4.Principal{AccessKey: key.ID}}}
	f.Add(tokenOf(key), claimsOf(key.ID))
	f.Add("e30.e30.", `{"sub":["user"],"exp":1e400}`)
	f.Fuzz(func(t *testing.T, text, claims string) {
		now := time.Unix(1e9, 0)
		for _, token := range []string{text, signToken("HS512", sha512.New, key.Secret, claims)} {
			principal, err := verifyToken(token, keys, now)
			require.True(t, err != nil || principal.AccessKey == key.ID)
		}
		_, err := verifyToken(signToken("HS512", sha512.New, "another", claims), keys, now)
		require.Error(t, err)
	})
}
