package copies

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/rig/load"
)

// This file chooses the writes of objects and buckets.

const (
	// Half of the writes go to hotKeys, so that they overtake their own copies. The others leave keys alone for long, which keeps a wrong copy visible.
	hotKeys, allKeys = 3, 120
	maxVersions      = 4
	partSize         = 5 << 20
	temporaryBucket  = "temporary"
)

func contentMD5(body []byte) string {
	sum := md5.Sum(body)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// request returns a write that is one request. header may be nil.
func (w *writer) request(kind, method, target string, header http.Header, body string) write {
	if header == nil {
		header = http.Header{}
	}
	if body != "" {
		header.Set("Content-MD5", contentMD5([]byte(body)))
	}
	return write{kind: kind, send: func() error {
		_, _, err := w.source().Request(w.ctx, method, target, header, []byte(body))
		return err
	}}
}

func (w *writer) word() string { return fmt.Sprint("w", w.rng.Uint32()) }

func (w *writer) tagging() string {
	return "<Tagging><TagSet><Tag><Key>" + pick(w, "a", "b") + "</Key><Value>" + w.word() + "</Value></Tag></TagSet></Tagging>"
}

// retainUntil never decreases, because a retention at another store is never shortened.
func retainUntil() string { return time.Now().AddDate(0, 0, 1).UTC().Format(time.RFC3339) }

func (w *writer) createLastingBuckets() error {
	for _, bucket := range LastingBuckets() {
		if err := w.createBucket(bucket, bucket == lockedBucket).send(); err != nil {
			return err
		}
	}
	return w.setVersioning(versionedBucket, "Enabled").send()
}

func (w *writer) createBucket(bucket string, hasLock bool) write {
	header := http.Header{"X-Amz-Bucket-Object-Lock-Enabled": {fmt.Sprint(hasLock)}, "X-Amz-Object-Ownership": {"ObjectWriter"}}
	return w.request("create bucket", http.MethodPut, "/"+bucket, header, "")
}

func (w *writer) setVersioning(bucket, status string) write {
	return w.request("versioning", http.MethodPut, "/"+bucket+"?versioning", nil, "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
}

func (w *writer) list(bucket, prefix string) (all []version, err error) {
	err = w.retry(func() (err error) {
		all, err = w.source().versions(w.ctx, bucket, prefix)
		return err
	})
	return all, err
}

func (w *writer) changeLastingKey(bucket string) error {
	n := w.rng.IntN(pick(w, hotKeys, allKeys))
	key := fmt.Sprintf("%d/ü +%03d", n%7, n) // no key is a prefix of another
	read := func(r Reader, ctx context.Context, f Facts) error { return r.addKeys(ctx, f, bucket, key) }
	s := w.own(key, &subject{bucket: bucket, read: read})
	versions, err := w.list(bucket, key)
	if err != nil {
		return err
	}
	return w.perform(s, w.chooseForKey(bucket, key, versions))
}

func (w *writer) chooseForKey(bucket, key string, versions []version) write {
	hasRoom := len(versions) < maxVersions
	if len(versions) == 0 || hasRoom && w.oneIn(3) {
		return w.put(bucket, key)
	}
	v := pick(w, versions...)
	target := targetOf(bucket, key) + "?versionId=" + v.ID
	switch {
	case hasRoom && w.oneIn(5):
		return w.request("delete", http.MethodDelete, targetOf(bucket, key), nil, "")
	case v.isMarker() || w.oneIn(3):
		return w.removeVersion(bucket, v)
	}
	x := w.changeAttribute(bucket, target)
	if w.cfg.Scope == Current && !v.IsLatest {
		x.readOlder = func(r Reader, ctx context.Context, f Facts) error {
			return r.addVersion(ctx, f, bucket+"/"+key, target)
		}
	}
	return x
}

func (w *writer) changeAttribute(bucket, target string) write {
	switch {
	case bucket == lockedBucket && w.oneIn(3):
		return w.request("hold", http.MethodPut, target+"&legal-hold", nil, "<LegalHold><Status>"+pick(w, "ON", "OFF", "OFF")+"</Status></LegalHold>")
	case bucket == lockedBucket && w.oneIn(3):
		document := "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" + retainUntil() + "</RetainUntilDate></Retention>"
		return w.request("retention", http.MethodPut, target+"&retention", nil, document)
	case w.oneIn(4):
		return w.request("acl", http.MethodPut, target+"&acl", http.Header{"X-Amz-Acl": {pick(w, "private", "public-read")}}, "")
	case w.oneIn(4):
		return w.request("untag", http.MethodDelete, target+"&tagging", nil, "")
	}
	return w.request("tag", http.MethodPut, target+"&tagging", nil, w.tagging())
}

func (w *writer) removeVersion(bucket string, v version) write {
	header := http.Header{}
	if bucket == lockedBucket {
		header.Set("X-Amz-Bypass-Governance-Retention", "true")
	}
	return w.request("delete version", http.MethodDelete, targetOf(bucket, v.Key)+"?versionId="+v.ID, header, "")
}

func (w *writer) put(bucket, key string) write {
	kind := "put"
	header := http.Header{"Content-Type": {"text/" + w.word()}, "Cache-Control": {pick(w, "no-cache", "max-age=5")}, "X-Amz-Meta-Note": {w.word()}}
	if w.oneIn(3) {
		header.Set("X-Amz-Tagging", "a="+w.word())
	}
	if w.oneIn(3) {
		kind = "encrypted put"
		header.Set("X-Amz-Server-Side-Encryption", "AES256")
		if w.cfg.KMSKey != "" && w.oneIn(2) {
			header.Set("X-Amz-Server-Side-Encryption", "aws:kms")
			header.Set("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", w.cfg.KMSKey)
		}
	}
	if bucket == lockedBucket && w.oneIn(4) {
		header.Set("X-Amz-Object-Lock-Mode", pick(w, "GOVERNANCE", "GOVERNANCE", "GOVERNANCE", "COMPLIANCE"))
		header.Set("X-Amz-Object-Lock-Retain-Until-Date", retainUntil())
	}
	content := load.Content{Seed: w.rng.Uint64(), Size: 1 + w.rng.Int64N(pick[int64](w, 100, 2<<10, 2<<10, 300<<10))}
	if w.oneIn(12) {
		content.Size += pick[int64](w, 0, 0, 0, 0, 0, partSize)
		body := content.Bytes()
		return write{kind: "upload", body: body, send: func() error { return w.upload(targetOf(bucket, key), header, body) }}
	}
	body := content.Bytes()
	x := w.request(kind, http.MethodPut, targetOf(bucket, key), header, string(body))
	x.body = body
	return x
}

func (w *writer) upload(target string, header http.Header, body []byte) error {
	g := w.source()
	_, created, err := g.Request(w.ctx, http.MethodPost, target+"?uploads", header, nil)
	if err != nil {
		return err
	}
	target += "?uploadId=" + strings.Join(elements(string(created), "UploadId"), "")
	list := "<CompleteMultipartUpload>"
	for i, part := range slices.Collect(slices.Chunk(body, partSize)) {
		stored, _, err := g.Request(w.ctx, http.MethodPut, fmt.Sprint(target, "&partNumber=", i+1), http.Header{"Content-Md5": {contentMD5(part)}}, part)
		if err != nil {
			return err
		}
		list += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, stored.Get("ETag"))
	}
	_, result, err := g.Request(w.ctx, http.MethodPost, target, nil, []byte(list+"</CompleteMultipartUpload>"))
	if err == nil && elements(string(result), "ETag") == nil { // a completion may fail after its status
		return errors.New(string(result))
	}
	return err
}

func (w *writer) changeLastingBucket() error {
	bucket := pick(w, LastingBuckets()...)
	s := w.own(bucket, &subject{read: func(r Reader, ctx context.Context, f Facts) error { return r.addSettings(ctx, f, bucket) }})
	if bucket == toggledBucket && w.oneIn(2) {
		return w.perform(s, w.setVersioning(bucket, pick(w, "Enabled", "Suspended")))
	}
	return w.perform(s, w.chooseSetting(bucket))
}

func (w *writer) chooseSetting(bucket string) write {
	type setting struct{ query, document string }
	s := pick(w,
		setting{query: "tagging", document: w.tagging()},
		setting{query: "policy", document: w.policy(`"Principal":"*",`, bucket)},
		setting{query: "website", document: "<WebsiteConfiguration><IndexDocument><Suffix>" + w.word() + "</Suffix></IndexDocument></WebsiteConfiguration>"},
		setting{query: "cors", document: "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://" + w.word() +
			".example</AllowedOrigin></CORSRule></CORSConfiguration>"},
		setting{query: "lifecycle", document: "<LifecycleConfiguration><Rule><ID>" + w.word() +
			"</ID><Status>Enabled</Status><Filter/><Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>"},
		setting{query: "encryption", document: "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256" +
			"</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"},
	)
	if w.oneIn(3) {
		return w.request("delete setting", http.MethodDelete, "/"+bucket+"?"+s.query, nil, "")
	}
	return w.request("setting", http.MethodPut, "/"+bucket+"?"+s.query, nil, s.document)
}

// policy returns a new document. principal is empty, or that element with its comma.
func (w *writer) policy(principal, bucket string) string {
	const format = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",%s"Action":"s3:GetObject","Resource":"arn:aws:s3:::%s/%s"}]}`
	return fmt.Sprintf(format, principal, bucket, w.word())
}

// changeTemporaryBucket creates, fills, empties and deletes buckets that all have the same name.
func (w *writer) changeTemporaryBucket() error {
	const bucket = temporaryBucket
	s := w.own(bucket, &subject{read: func(r Reader, ctx context.Context, f Facts) error { return r.addBucket(ctx, f, bucket) }})
	switch {
	case s.latest()[bucket] == "":
		return w.perform(s, w.createBucket(bucket, w.oneIn(4)))
	case w.oneIn(8):
		return w.perform(s, w.setVersioning(bucket, "Enabled"))
	case w.oneIn(3):
		return w.perform(s, w.chooseSetting(bucket))
	case !w.oneIn(12):
		return w.perform(s, w.put(bucket, pick(w, "a", "b", "c")))
	}
	versions, err := w.list(bucket, "")
	if err != nil {
		return err
	}
	for _, v := range versions {
		if err := w.perform(s, w.removeVersion(bucket, v)); err != nil {
			return err
		}
	}
	return w.perform(s, w.request("delete bucket", http.MethodDelete, "/"+bucket, nil, ""))
}
