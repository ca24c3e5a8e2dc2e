package access_test

import "testing"

func TestKeyPolicyLimitsEveryGrant(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "")
	w.root.want("204", "PUT /bkt?policy", document(allow("*", "bkt/*", everybody)))
	other, _ := w.account("other")
	small := allow("PutObject", "bkt/in/*")
	for _, root := range []caller{w.root, other} {
		for _, limit := range []string{document(small), document(small, largeStatement(0))} {
			key := w.credentials(root.iam("CreateAccessKey", "KeyPolicy", limit))
			url := key
			url.presigns = true
			for _, c := range []caller{key, url, w.credentials(key.iam("GetSessionToken")), w.credentials(key.iam("AssumeRole"))} {
				c.want("200", "PUT /bkt/in/k", "x")
				c.want(denied, "PUT /bkt/out", "x")
				c.want(denied, "GET /bkt/in/k", "")
				c.want(denied, "DELETE /bkt?policy", "")
				c.want(denied, "PUT /new", "")
			}
		}
	}
}
