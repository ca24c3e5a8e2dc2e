package minioenv

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/secrets/keys"
)

// equivalents has the variables that stand for one setting. The first that is set applies.
var equivalents = []struct {
	variable, setting string
	// split returns the items of a list that has other separators than commas. It is optional.
	split func(string) []string
}{
	{"MINIO_VOLUMES", "dirs", strings.Fields},
	{"MINIO_ADDRESS", "s3", nil},
	{"MINIO_CONSOLE_ADDRESS", "console-address", nil},
	{"MINIO_BROWSER", "console", nil},
	{"MINIO_BROWSER_REDIRECT_URL", "console-url", nil},
	{"MINIO_SERVER_URL", "s3-url", nil},
	{"MINIO_DOMAIN", "domain", nil},
	{"MINIO_SITE_REGION", "region", nil},
	{"MINIO_REGION", "region", nil},
	{"MINIO_REGION_NAME", "region", nil},
	{"MINIO_API_CORS_ALLOW_ORIGIN", "cors-origins", nil},
	{"MINIO_API_STALE_UPLOADS_EXPIRY", "upload-expiry", nil},
	{"MINIO_KMS_AUTO_ENCRYPTION", "encrypt-all", nil},
	{"MINIO_DEFAULT_BUCKETS", "buckets", func(s string) []string {
		return strings.FieldsFunc(s, func(r rune) bool { return r == ';' || unicode.IsSpace(r) })
	}},
}

// imageS3 is CATENA_S3 in Catena's image. It is a default and not the operator's choice, so MINIO_ADDRESS replaces it.
const imageS3 = "[::]:9000"

// staleUploadsExpiry is MinIO's default of MINIO_API_STALE_UPLOADS_EXPIRY.
const staleUploadsExpiry = 24 * time.Hour

// defaultPair has the credentials of a MinIO that is given none. Applications in compose files rely on them.
var defaultPair = keys.Pair{Access: "minioadmin", Secret: "minioadmin"}

// folderWatch covers the init scripts that wait for the server, and then create their buckets as folders.
const folderWatch = 2 * time.Minute

// translation is the state of one call of the adapter.
type translation struct {
	own     config.Loaded
	environ input.Env
	stored  keys.Keys // zero for a new cluster
	// hasCertsDir is set if a flag names a directory of certificates, which replaces the default one.
	hasCertsDir bool
	// unused has the variables that were neither applied nor reported yet.
	unused   variables
	values   []config.Adapted
	warnings []string
	errs     []error
}

// Adapter returns the adapter for an environment and these flags, which it reads when it is called.
func (f *Flags) Adapter(environ input.Env) config.Adapter {
	return func(own config.Loaded, storedKeys func() keys.Keys) ([]config.Adapted, []string, error) {
		t := translation{own: own, environ: environ, unused: newVariables(environ)}
		if len(t.unused) > 0 && len(own.Dirs) > 0 && own.MinIOVariables != "off" {
			t.stored = storedKeys()
		}
		t.applyFlags(f)
		switch {
		case len(t.unused) == 0 && !t.wantsDefaults() && !t.isService(), own.MinIOVariables == "off":
		case own.MinIOVariables == "auto" && isOlder(t.stored):
			t.warn("ignoring %s, like the release that created this cluster; set CATENA_MINIO_VARIABLES to on or off", strings.Join(t.unused.names(), ", "))
		default:
			t.errs = append(t.errs, t.unused.readEnvFile())
			t.errs = append(t.errs, t.applyOptions(), t.checkPackageDir())
			t.applyEquivalents()
			t.applyStorageClass()
			t.applyRootKey()
			t.applyEventTargets()
			t.applyAuditReceivers()
			t.applyMetricsAuth()
			t.applyLDAP()
			t.applyOpenID()
			hasKeys := t.applyKeys()
			if hasKeys || t.wantsDefaults() || t.isService() {
				t.applyDefaults()
			}
			t.trustDefaultCAs()
			t.reportUnused()
		}
		if t.hasURLs() {
			t.errs = append(t.errs, t.applyURLs(f.machine()))
		}
		return t.values, t.warnings, errors.Join(t.errs...)
	}
}

// wantsDefaults reports whether MinIO's defaults apply even without its variables, as they do in the image for its place.
func (t *translation) wantsDefaults() bool { return t.own.MinIOVariables == "defaults" }

// isOlder reports whether a release without this package created the cluster.
func isOlder(stored keys.Keys) bool { return !stored.IsZero() && stored.Edition == 0 }

func (t *translation) set(setting, source string, texts ...string) {
	t.values = append(t.values, config.Adapted{Setting: setting, Texts: texts, Source: source})
}

func (t *translation) warn(format string, args ...any) {
	t.warnings = append(t.warnings, fmt.Sprintf(format, args...))
}

// sourceOf returns what has given a setting its value so far, or "".
func (t *translation) sourceOf(setting string) string {
	for _, v := range t.values {
		if v.Setting == setting {
			return v.Source
		}
	}
	source := t.own.Sources[setting]
	if !t.own.IsSet(setting) || source == "environment CATENA_S3" && t.environ.Get("CATENA_S3") == imageS3 {
		return ""
	}
	if setting == "dirs" && t.own.HasPackageDir() && !input.Exists(t.own.Dirs[0]) {
		return ""
	}
	return source
}

func (t *translation) applyEquivalents() {
	for _, e := range equivalents {
		t.applyVariable(e.variable, e.setting, e.split)
	}
}

// applyVariable gives a setting the value of a variable, unless it has one. split may be nil.
func (t *translation) applyVariable(name, setting string, split func(string) []string) {
	value := t.unused.take(name)
	texts := []string{value}
	if split != nil {
		texts = split(value)
	}
	switch source := t.sourceOf(setting); {
	case value == "":
	case source != "":
		t.warn("%s has no effect: the setting %s comes from %s", name, setting, source)
	default:
		t.set(setting, "environment "+name, texts...)
	}
}

// applyMetricsAuth applies MINIO_PROMETHEUS_AUTH_TYPE. It leaves the variable unused if the admin listener defeats its purpose.
func (t *translation) applyMetricsAuth() {
	const name = "MINIO_PROMETHEUS_AUTH_TYPE"
	switch value := strings.ToLower(t.unused[name]); {
	case value == "public":
		t.unused.take(name)
		t.values = append(t.values, config.Adapted{Apply: func(c *config.Config) { c.PublicMinIOMetrics = true }})
	case value == "jwt" && config.IsLoopback(t.own.Admin):
		t.unused.take(name)
	}
}

// applyKeys sets the root's keys, and reports whether it did. A pair never has one key from each program.
func (t *translation) applyKeys() bool {
	if cmp.Or(t.own.AccessKey, t.own.AccessKeyFile, t.own.SecretKey, t.own.SecretKeyFile) != "" {
		return false
	}
	pair, from, err := t.unused.takeKeys()
	if pair.IsZero() {
		t.errs = append(t.errs, err)
		return false
	}
	// MinIO's SDKs read the older names too, so they may have the key of an application with few rights.
	if isIn(from[0], "ACCESS_KEY") && !t.stored.IsZero() && t.stored.Access != pair.Access {
		t.errs = append(t.errs, fmt.Errorf("%s does not match the admin credentials, and may be a client's: unset it, or set CATENA_MINIO_VARIABLES=off; "+
			"to replace the admin credentials, use MINIO_ROOT_USER and MINIO_ROOT_PASSWORD", from[0]))
		return false
	}
	t.set("access-key", "environment "+from[0], pair.Access)
	t.set("secret-key", "environment "+from[1], pair.Secret)
	return true
}

// applyDefaults gives a server that has MinIO's keys the defaults on which MinIO's clients rely. Only for a service does it open a
// port to the network, because the keys may only be left over in a shell.
func (t *translation) applyDefaults() {
	const source = "MinIO's default"
	if t.sourceOf("cors-origins") == "" {
		t.set("cors-origins", source, "*")
	}
	t.values = append(t.values, config.Adapted{Apply: func(c *config.Config) { c.DefaultUploadExpiry, c.HasLenientBuckets = staleUploadsExpiry, true }})
	if t.wantsDefaults() {
		t.values = append(t.values, config.Adapted{Apply: func(c *config.Config) { c.DefaultPair, c.FolderWatch = defaultPair, folderWatch }})
	}
	cert := filepath.Join(t.environ.Get("HOME"), ".minio", "certs", certFile)
	switch _, err := os.Stat(cert); {
	case t.hasCertsDir || t.hasTLS():
	case err == nil:
		t.useCertificate(filepath.Dir(cert), source)
	case input.Exists(cert):
		t.warn("serving without TLS: %v", err)
	}
	switch {
	case t.own.IsSet("s3"), t.sourceOf("s3") != "", t.hasURLs():
	case t.isService():
		t.set("s3", source, ":"+strconv.Itoa(minioPort))
	default:
		t.warn("only this machine can reach S3: to serve all addresses as MinIO does, add --address :9000")
	}
}
