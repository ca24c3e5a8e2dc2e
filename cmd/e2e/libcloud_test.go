package e2e

import "testing"

// checkLibcloud runs testdata/libcloud_suite.py with each driver that docs/reference/clients.md names.
func (f front) checkLibcloud(t *testing.T) {
	needClients(t, "python-libcloud")
	tree := oddTree(t, 12*mib)
	const amazon = `get_driver("s3")(*keys,`
	for name, driver := range map[string]string{
		"amazon": amazon,
		"minio":  `get_driver("minio")(*keys,`,
		"rgw-v2": `get_driver("s3_rgw")(*keys,`,
		"rgw-v4": `get_driver("s3_rgw")(*keys, signature_version="4",`,
	} {
		t.Run(name, func(t *testing.T) {
			script := replaced(t, f.example(t, "libcloud"), amazon, driver) + readText(t, "testdata/libcloud_suite.py")
			bucket := "libcloud-" + name
			f.command(t, f.env(t), "python-libcloud", writeText(t, t.TempDir(), "main.py", script), bucket, tree)
			f.holdsTree(t, bucket, "files/", tree)
		})
	}
}
