package provision

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/input/yamlfile"
	"catena/cmd/internal/base/password"
	"catena/cmd/internal/manage/anonymous"
	"catena/cmd/internal/manage/bucketspec"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/manage/keyfilter"
	"catena/cmd/internal/manage/reconcile"
	"catena/s3api/policy"
)

// File is what a file declares. It has secret keys.
type File struct {
	targets      []target
	buckets      []bucketspec.Spec
	replications []replication
	identities   reconcile.State
	// warnings are about likely mistakes.
	warnings []string
	filters  []keyfilter.Filter
}

var presetNames = [...]string{"readonly", "readwrite", "writeonly"}

// Read reads and checks a file, together with the files and variables that it names.
func Read(path string, env input.Env) (File, error) {
	text, err := input.ReadText(path)
	if err != nil {
		return File{}, err
	}
	return decode(path, text, env)
}

func decode(path, text string, env input.Env) (f File, err error) {
	d := &decoder{path: path, env: env, declared: map[string]int{}}
	if root := d.parse(text); root.value == nil {
		d.warnings = append(d.warnings, path+" is empty")
	} else if len(d.errs) == 0 {
		d.read(root, fields{
			"targets": list(d, &f.targets, d.target),
			"buckets": list(d, &f.buckets, d.bucket), "policies": list(d, &f.identities.Policies, d.policy), "users": list(d, &f.identities.Users, d.user),
			"groups": list(d, &f.identities.Groups, d.group),
		})
	}
	f.replications, f.warnings, f.filters = d.replications, d.warnings, d.filters
	return f, errors.Join(d.errs...)
}

// AddBuckets adds the items of the setting "buckets", which have the form NAME or NAME:LEVEL. A level in the file takes precedence.
func (f *File) AddBuckets(items []string) error {
	for _, item := range items {
		name, level, hasLevel := strings.Cut(item, ":")
		i := slices.IndexFunc(f.buckets, func(b bucketspec.Spec) bool { return b.Name == name })
		if i < 0 {
			i, f.buckets = len(f.buckets), append(f.buckets, bucketspec.Spec{Name: name})
		}
		if b := &f.buckets[i]; hasLevel && b.Public == "" {
			var err error
			if b.Public, err = anonymous.Parse(level); err != nil {
				return fmt.Errorf("buckets: %w", err)
			}
		}
	}
	return nil
}

// declare refuses a second declaration, because each run would apply both in turn.
func (d *decoder) declare(n node, kind, name string) {
	if line, ok := d.declared[kind+" "+name]; ok {
		d.failf(n, "this %s is already declared in line %d", kind, line)
	}
	d.declared[kind+" "+name] = n.line
}

func (d *decoder) bucket(n node) (b bucketspec.Spec) {
	if name, ok := n.value.(string); ok {
		n.value = mapping{{"name", n.line, name}}
	}
	var replications []replication
	firstFilter := len(d.filters)
	ok := d.read(n, fields{
		"name":          scalar(d, &b.Name, verbatim),
		"public":        scalar(d, &b.Public, parseLevel),
		"versioned":     scalar(d, &b.Versioned, optional(input.ParseBool)),
		"quota":         scalar(d, &b.Quota, bucketspec.ParseQuota),
		"encryption":    scalar(d, &b.Encryption, bucketspec.ParseEncryption),
		"compatibility": scalar(d, &b.Compatibility, bucketspec.ParseCompatibility),
		"lifecycle":     list(d, &b.Lifecycle, d.lifecycleRule),
		"cors":          list(d, &b.CORS, d.corsRule),
		"website":       func(n node) { b.Website = d.website(n) },
		"events":        list(d, &b.Events, d.eventRule),
		"replication":   list(d, &replications, d.replication),
	}, "name")
	for i := firstFilter; i < len(d.filters); i++ { // the name may follow the rules
		d.filters[i].Bucket = b.Name
	}
	if ok && d.check(n, b.Validate()) {
		d.declare(n, "bucket", b.Name)
		d.addReplications(n, b.Name, replications)
	}
	return b
}

func (d *decoder) lifecycleRule(n node) (r bucketspec.LifecycleRule) {
	ok := d.read(n, fields{
		"prefix":            d.filter(&r.Prefix, keyfilter.Prefix),
		"expire-days":       scalar(d, &r.ExpireDays, atLeast(1)),
		"noncurrent-days":   scalar(d, &r.NoncurrentDays, atLeast(1)),
		"keep-versions":     scalar(d, &r.KeepVersions, atLeast(1)),
		"abort-upload-days": scalar(d, &r.AbortUploadDays, atLeast(1)),
	})
	if ok && r == (bucketspec.LifecycleRule{Prefix: r.Prefix}) {
		d.failf(n, "a lifecycle rule needs expire-days, noncurrent-days, keep-versions or abort-upload-days")
	}
	return r
}

func (d *decoder) corsRule(n node) (r bucketspec.CORSRule) {
	d.read(n, fields{
		"origins": d.words(&r.Origins, parseWord),
		"methods": d.words(&r.Methods, func(s string) (string, error) { return parseWord(strings.ToUpper(s)) }),
		"headers": d.words(&r.Headers, parseWord),
		"expose":  d.words(&r.Expose, parseWord),
		"max-age": scalar(d, &r.MaxAge, optional(atLeast(0))),
	}, "origins", "methods")
	return r
}

func (d *decoder) policy(n node) (p reconcile.Policy) {
	all := fields{"name": scalar(d, &p.Name, parsePolicyName), "document": d.document(&p.Document)}
	d.allowFile(all, "document", func(text string) string { return text })
	if !d.read(n, all, "name") {
		return p
	}
	if p.Document == "" {
		d.failf(n, "a policy needs document or document-file")
	}
	d.declare(n, "policy", strings.ToLower(p.Name))
	return p
}

func (d *decoder) user(n node) (u reconcile.Identity) {
	d.identity(n, "user", &u, fields{
		"name": scalar(d, &u.Name, parseUserName), "groups": d.words(&u.Groups, parseLongName), "keys": list(d, &u.Keys, d.key),
	})
	return u
}

func (d *decoder) group(n node) (g reconcile.Identity) {
	d.identity(n, "group", &g, fields{"name": scalar(d, &g.Name, parseLongName), "provider-groups": d.words(&g.ProviderGroups, parseProviderGroup)})
	return g
}

// identity reads a user or a group, which has its rights besides the given fields.
func (d *decoder) identity(n node, kind string, dst *reconcile.Identity, all fields) {
	all["policies"] = d.words(&dst.Policies, parsePolicyReference)
	dst.Presets = make([]reconcile.Preset, len(presetNames))
	for i, name := range presetNames {
		dst.Presets[i].Name = name
		all[name] = list(d, &dst.Presets[i].Buckets, d.presetBucket)
	}
	if d.read(n, all, "name") {
		d.declare(n, kind, strings.ToLower(dst.Name))
	}
}

// policyVariable matches the start of a variable that is not one of the environment, also if a second $ already escapes it.
var policyVariable = regexp.MustCompile(`\$?(\$\{(?i:aws|jwt|ldap):\w)`)

func (d *decoder) presetBucket(n node) (name string) {
	if text, ok := n.value.(string); ok {
		n.value = policyVariable.ReplaceAllString(text, "$$$1")
	}
	scalar(d, &name, parsePresetBucket)(n)
	if bucket, _, _ := strings.Cut(name, "/"); bucket != iamclient.AllBuckets {
		d.addFilter(n, keyfilter.Filter{Kind: keyfilter.Grant, Bucket: bucket})
	}
	return name
}

func (d *decoder) key(n node) (k reconcile.Key) {
	all := fields{
		"access-key": scalar(d, &k.ID, parseAccessKey),
		"secret-key": scalar(d, &k.Secret, parseSecretKey),
		"expires":    scalar(d, &k.Expires, parseExpiry),
		"policy":     d.document(&k.Policy),
	}
	d.allowFile(all, "access-key", input.Escape)
	d.allowFile(all, "secret-key", input.Escape)
	if !d.read(n, all) {
		return k
	}
	if k.ID == "" || k.Secret == "" {
		d.failf(n, "a key needs access-key or access-key-file, and secret-key or secret-key-file")
	} else {
		d.declare(n, "access key", k.ID)
	}
	if k.Secret != "" && password.IsWeak(k.Secret, k.ID) {
		d.warnings = append(d.warnings, fmt.Sprintf("%s:%d: the secret key is easy to guess. %s", d.path, n.line, password.Advice))
	}
	return k
}

// allowFile adds the field NAME-file, which names a file with the value of the field NAME. escape keeps that value literal.
func (d *decoder) allowFile(all fields, name string, escape func(string) string) {
	read, isSet := all[name], false
	all[name] = func(n node) {
		if isSet {
			d.failf(n, "give either %s or %[1]s-file", name)
		}
		isSet = true
		read(n)
	}
	all[name+"-file"] = func(n node) {
		var text string
		scalar(d, &text, d.readFile)(n)
		d.charge(n, text)
		if text != "" {
			n.value = escape(text)
			all[name](n)
		}
	}
}

// readFile returns the text of a file that is not empty. A relative path starts at the folder of the decoder's file.
func (d *decoder) readFile(path string) (string, error) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(d.path), path)
	}
	file, err := input.ReadUpTo(path, yamlfile.MaxSize)
	text := strings.TrimSpace(input.Decode(file))
	if err == nil && text == "" {
		err = fmt.Errorf("%s is empty", path)
	}
	return text, err
}

// document returns a reader for a policy, in YAML or as a string with JSON. It expands no variables, because policies have their own.
func (d *decoder) document(dst *string) func(node) {
	return func(n node) {
		if n.size() > yamlfile.MaxSize { // aliases can make it far larger than the file
			d.failf(n, "%s: policy is larger than %s", n.name, input.Size(yamlfile.MaxSize))
			return
		}
		text, isJSON := n.value.(string)
		if !isJSON {
			raw, _ := json.Marshal(n.plain()) // cannot fail
			text = string(raw)
		}
		stored, p, err := policy.Accept(text, policy.IdentityPolicy, "")
		if e, ok := errors.AsType[*policy.LineError](err); ok && e.Line == 1 { // a document in YAML becomes one line
			err = e.Err
		}
		if err != nil {
			d.failf(n, "%s: %v", n.name, err)
			return
		}
		for _, w := range p.Warnings() {
			d.warnings = append(d.warnings, fmt.Sprintf("%s:%d: %s", d.path, n.line, w))
		}
		for _, f := range keyfilter.OfPolicy(stored, "") {
			d.addFilter(n, f)
		}
		*dst = stored
	}
}
