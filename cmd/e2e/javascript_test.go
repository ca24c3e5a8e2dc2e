package e2e

import "testing"

// checkJavaScriptV2 runs testdata/aws_sdk_v2.js with both signature versions. The SDK calls Version 2 "s3".
func (f front) checkJavaScriptV2(t *testing.T) {
	needClients(t, "node-aws-sdk")
	tree := oddTree(t, 12*mib)
	for _, version := range []string{"v4", "s3"} {
		t.Run(version, func(t *testing.T) {
			script := replaced(t, f.example(t, "JavaScript SDK v2"), `"v4"`, `"`+version+`"`) + readText(t, "testdata/aws_sdk_v2.js")
			bucket := "javascript-" + version
			f.command(t, f.env(t), "node-aws-sdk", writeText(t, t.TempDir(), "main.js", script), bucket, tree)
			f.holdsTree(t, bucket, "copied/", tree)
			f.holdsTree(t, bucket, "presigned/", tree)
		})
	}
}
