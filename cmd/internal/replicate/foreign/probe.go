package foreign

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/provider"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/objects"
)

// This file has the probe, which runs when an operator adds a foreign target. It writes test objects under one key, reads them
// back, and records which features the target keeps. So missing rights show at once, and comparisons do not expect what the target
// drops.

const (
	probeText = "Catena has written this object to test what the store can keep. You can delete it.\n"
	// probeRetention overrides the default retention of the bucket, so that the probe can remove its objects.
	probeRetention = 3 * time.Second
	// clockMargin allows for the target's time, which is known only to the second.
	clockMargin = 2 * time.Second
	// probeRetryTime is how long the probe repeats a request that fails for a passing reason. The probe then fails as a whole.
	probeRetryTime = 3 * time.Second
	// cleanUpTime counts from the end of the retentions. It allows for a service that deletes one version a second.
	cleanUpTime = 20 * time.Second
	// textHeader has bytes beyond ASCII.
	textHeader = "x-amz-meta-text"
	// redirectHeader is tried alone, because some services refuse it.
	redirectHeader = "x-amz-website-redirect-location"
)

// probeHeaders is read-only.
var probeHeaders = map[string]string{
	"cache-control": "max-age=1", "content-disposition": "inline", "content-encoding": "br", "content-language": "en",
	"content-type": "text/x-probe", "expires": "Wed, 21 Oct 2065 07:28:00 GMT",
}

// ErrLoop means that what is written to the target arrives in the source.
var ErrLoop = errors.New("the target is the bucket itself, so each copy would be copied again")

// ProbeResult is the result of Probe.
type ProbeResult struct {
	Features rule.Features
	// Notes has a sentence for each thing that the target cannot keep, and for what the probe has done.
	Notes []string
}

// probe writes objects under one key of its own, and removes them again.
type probe struct {
	*Bucket
	ProbeResult
	key string
	// written has the version ids of its objects. An id is empty without versioning.
	written []string
	// retention is what the next of them gets. retainedUntil is when all of them can be removed.
	retention     time.Duration
	retainedUntil time.Time
}

// Probe tries all that replication needs. It creates a missing bucket, and fails if the keys lack a right. Only a definite
// answer makes it record a feature as missing. No other call of the Bucket may run at the same time.
func (s *Bucket) Probe(ctx context.Context, from objects.Bucket) (ProbeResult, error) {
	s.client.RetryFor = probeRetryTime
	prefix := s.rules.Prefix()
	if enabled := s.rules.Enabled(); len(enabled) > 0 { // the keys may be limited to the prefixes of the rules
		prefix = enabled[0].Prefix[:min(len(enabled[0].Prefix), 900)]
	}
	p := &probe{Bucket: s, retention: probeRetention, key: prefix + ".catena-probe-" + rand.Text() + "K"} // see tryKeys for the last letter
	if err := p.prepare(ctx, from); err != nil {
		return ProbeResult{}, err
	}
	err := p.run(ctx, from)
	p.cleanUp(ctx)
	return p.ProbeResult, err
}

func (p *probe) addNote(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// isUndecided reports whether a request has failed without showing that the target lacks a feature. Some services answer an unknown
// request with a listing or an object.
func isUndecided(err error) bool {
	return err != nil && !isRefusal(err) && !errors.Is(err, s3client.ErrMalformed)
}

func (p *probe) prepare(ctx context.Context, from objects.Bucket) error {
	err := p.readState(ctx, from)
	if errors.Is(err, imports.ErrNotFound) {
		p.addNote("The bucket %s did not exist at the target, and was created.", p.target.Bucket)
		err = p.Prepare(ctx, from)
	}
	if err != nil {
		return err
	}
	if !from.Lock.Enabled { // the target may have a default retention all the same
		from.Lock.Enabled = true
		if err := p.readState(ctx, from); isUndecided(err) { // the keys need no right for this
			return err
		}
	}
	for _, err := range p.List(ctx, p.key, "", remote.Depth{}) {
		if err != nil {
			return fmt.Errorf("%w (s3:ListBucket)", err)
		}
	}
	return nil
}

func (p *probe) run(ctx context.Context, from objects.Bucket) error {
	p.Features = rule.Features{IsProbed: true, HasVersions: p.state.Load().hasVersions, HasLock: p.HasLock()}
	for _, step := range []func(context.Context, objects.Bucket) error{
		p.tryHeaders, p.tryLoop, p.tryText, p.tryKeys, p.tryTags, p.tryEncryption, p.tryLock, p.tryDelete,
	} {
		if err := step(ctx, from); err != nil {
			return err
		}
	}
	p.addNote("The target is not a Catena that accepts replicas. It gets the current version of each key, with its own dates and version ids, " +
		"and without checksums and ACLs.")
	if slices.ContainsFunc(p.rules.Enabled(), func(r rule.Rule) bool { return s3client.MayBeArchived(r.StorageClass) }) {
		p.addNote("Before `catena replicate copy-back` or `verify --data` can read an archived copy, you must restore it at the target.")
	}
	return nil
}

// put writes an object, and returns what the target then has.
func (p *probe) put(ctx context.Context, headers map[string]string) (plan.Version, http.Header, error) {
	h := http.Header{}
	for name, value := range headers {
		h.Set(name, value)
	}
	r := s3client.Request{Method: http.MethodPut, Key: p.key, Header: h.Clone(), Body: []byte(probeText)}
	response, err := p.sendRetained(ctx, r)
	if p.HasLock() && isRefusal(err) { // tryLock reports a missing right if it matters
		r.Header = h
		response, err = p.send(ctx, r, nil)
	}
	if err != nil {
		return plan.Version{}, nil, fmt.Errorf("write an object (s3:PutObject): %w", err)
	}
	p.written = append(p.written, response.Get("X-Amz-Version-Id"))
	v, response, err := p.reader.Head(ctx, p.key)
	if err := classify(err); err != nil {
		return v, nil, fmt.Errorf("read an object (s3:GetObject): %w", err)
	}
	return v, response, nil
}

// sendRetained writes an object with a short retention, if the bucket has object lock. A slow target may refuse a retention only
// because it has ended by then. That says nothing about the rights of the keys, so the write is repeated with a longer one.
func (p *probe) sendRetained(ctx context.Context, r s3client.Request) (http.Header, error) {
	state := p.state.Load()
	if !state.hasLock {
		return p.send(ctx, r, nil)
	}
	for ; ; p.retention *= 2 {
		end := time.Now().Add(p.retention)
		p.retainedUntil = end.Add(clockMargin)
		setRetention(r.Header, objects.Governance.String(), end.Add(state.offset))
		response, err := p.send(ctx, r, nil)
		if !isRefusal(err) || time.Until(end) > clockMargin {
			return response, err
		}
	}
}

func (p *probe) tryHeaders(ctx context.Context, _ objects.Bucket) error {
	sent := maps.Clone(probeHeaders)
	sent[etagHeader], sent[redirectHeader] = "probe", "/probe"
	v, _, err := p.put(ctx, sent)
	if isRefusal(err) {
		delete(sent, redirectHeader)
		v, _, err = p.put(ctx, sent)
	}
	if isRefusal(err) { // a policy may demand encryption
		return p.explainRefusal(ctx, err)
	}
	if err != nil {
		return err
	}
	if v.Headers[etagHeader] != sent[etagHeader] {
		return errors.New("the target does not keep the metadata of objects")
	}
	sum := md5.Sum([]byte(probeText))
	p.Features.HasMD5 = v.ETag == hex.EncodeToString(sum[:])
	if v.Encryption != "" {
		p.Features.Encryption = rule.EncryptsByDefault
	}
	var lost []string
	for _, name := range append(slices.Sorted(maps.Keys(probeHeaders)), redirectHeader) {
		if v.Headers[name] == sent[name] && sent[name] != "" {
			p.Features.Headers = append(p.Features.Headers, name)
		} else {
			lost = append(lost, name)
		}
	}
	if len(lost) > 0 {
		p.addNote("The target does not keep these headers: %s.", strings.Join(lost, ", "))
	}
	return nil
}

func (p *probe) explainRefusal(ctx context.Context, refusal error) error {
	if _, _, err := p.put(ctx, map[string]string{encryptionHeader: "AES256"}); err == nil {
		return fmt.Errorf("%w; if the bucket's policy demands the header for encryption, use its default encryption instead", refusal)
	}
	return refusal
}

func (p *probe) tryLoop(ctx context.Context, from objects.Bucket) error {
	versions, err := p.source.Versions(ctx, p.key, true)
	if err != nil {
		return err
	}
	if len(versions) > 0 {
		return ErrLoop
	}
	var config struct {
		Buckets []string `xml:"Rule>Destination>Bucket"`
	}
	if _, err := p.send(ctx, s3client.Request{Query: url.Values{"replication": {""}}}, &config); isUndecided(err) { // few stores have it
		return fmt.Errorf("read the bucket's rules of replication: %w", err)
	}
	if slices.ContainsFunc(config.Buckets, func(arn string) bool { return strings.HasSuffix(arn, ":"+from.Name) }) {
		return fmt.Errorf("the target replicates to a bucket named %s, and two-way replication is not supported; remove that rule there", from.Name)
	}
	return nil
}

// tryText finds out what becomes of metadata beyond ASCII, and which headers the target adds to an object without any.
func (p *probe) tryText(ctx context.Context, _ objects.Bucket) error {
	const text = "Grüße"
	v, _, err := p.put(ctx, map[string]string{textHeader: text})
	if isRefusal(err) {
		v, _, err = p.put(ctx, nil)
	}
	if err != nil {
		return err
	}
	p.Features.NeedsASCII, p.Features.Defaults = v.Headers[textHeader] != text, map[string]string{}
	for name := range probeHeaders {
		switch {
		case v.Headers[name] == "", name == "content-type":
		case slices.Contains(p.Features.Headers, name):
			p.Features.Defaults[name] = v.Headers[name]
		default: // such as a date, which differs each time
			p.Features.Defaults[name] = ""
		}
	}
	return nil
}

// tryKeys asks for the probe's object by another spelling. Unicode normalizes the sign for Kelvin to the letter K.
func (p *probe) tryKeys(ctx context.Context, _ objects.Bucket) error {
	_, _, err := p.reader.Head(ctx, strings.TrimSuffix(p.key, "K")+"\u212a")
	if err := classify(err); isUndecided(err) {
		return err
	}
	p.Features.NormalizesKeys = err == nil
	return nil
}

func (p *probe) tryTags(ctx context.Context, _ objects.Bucket) error {
	v, response, err := p.put(ctx, map[string]string{"X-Amz-Tagging": "probe=1"})
	if err == nil {
		err = classify(p.reader.ReadTags(ctx, v))
	}
	switch {
	case isUndecided(err):
		return err
	case s3client.AsError(err).Status == http.StatusForbidden:
		p.addNote("Tags are not copied, because the keys lack s3:PutObjectTagging or s3:GetObjectTagging.")
	case err != nil || v.Tags["probe"] != "1":
		p.addNote("Tags are not copied, because the target does not keep them.")
	default:
		p.Features.HasTags, p.Features.CountsTags = true, countsTags(response)
	}
	return nil
}

func (p *probe) tryEncryption(ctx context.Context, _ objects.Bucket) (err error) {
	isDocumented := provider.EncryptsAll(p.client.URL.Hostname()) // such clouds take a second for each further write
	for _, algorithm := range []string{"AES256", "aws:kms"} {
		if p.Features.Encryption == "" && err == nil && !isDocumented {
			err = p.tryAlgorithm(ctx, algorithm)
		}
	}
	if p.Features.Encryption != "" || err != nil {
		return err
	}
	var config struct {
		Algorithm string `xml:"Rule>ApplyServerSideEncryptionByDefault>SSEAlgorithm"`
	}
	if _, err := p.send(ctx, s3client.Request{Query: url.Values{"encryption": {""}}}, &config); isUndecided(err) {
		return fmt.Errorf("read the bucket's default encryption: %w", err)
	}
	p.Features.EncryptsSilently = config.Algorithm != "" || isDocumented
	if p.Features.EncryptsSilently {
		p.addNote("The target claims to encrypt all objects, but confirms that for none. It gets the objects that are encrypted here.")
	} else {
		p.addNote("The target cannot encrypt. Objects that are encrypted here are not copied, and are listed as failed.")
	}
	return nil
}

func (p *probe) tryAlgorithm(ctx context.Context, algorithm string) error {
	header := map[string]string{encryptionHeader: algorithm}
	v, _, err := p.put(ctx, header)
	// Some services without a KMS always answer with 500. That counts only if it lasts, and a plain write succeeds in between.
	if s3client.AsError(err).Status == http.StatusInternalServerError {
		if _, _, err := p.put(ctx, nil); err != nil {
			return err
		}
		if v, _, err = p.put(ctx, header); s3client.AsError(err).Status == http.StatusInternalServerError {
			p.addNote("The target fails each write with the encryption %s, and no other. Once that is mended, run `catena replicate resync`.", algorithm)
			return nil
		}
	}
	if isUndecided(err) {
		return err
	}
	if err == nil && v.Encryption != "" {
		p.Features.Encryption = algorithm
	}
	return nil
}

func (p *probe) tryLock(ctx context.Context, from objects.Bucket) error {
	if !from.Lock.Enabled {
		return nil
	}
	if !p.HasLock() {
		p.addNote("The target's bucket has no object lock, so the copies have no retention and no legal hold.")
		return nil
	}
	there, _, err := p.put(ctx, nil)
	if err != nil {
		return err
	}
	if there.LockMode == "" || time.Until(there.RetainUntil) > time.Hour {
		return errors.New("the bucket has object lock, and the keys lack s3:PutObjectRetention or s3:GetObjectRetention at the target")
	}
	if err := p.putLegalHold(ctx, p.key, false); err != nil {
		return fmt.Errorf("set a legal hold (s3:PutObjectLegalHold): %w", err)
	}
	if _, err := p.send(ctx, s3client.Request{Key: p.key, Query: url.Values{"legal-hold": {""}}}, nil); err != nil {
		return fmt.Errorf("read a legal hold (s3:GetObjectLegalHold): %w", err)
	}
	return nil
}

func (p *probe) tryDelete(ctx context.Context, from objects.Bucket) error {
	hasVersions := p.Features.HasVersions
	followsMarkers := from.Versioning != objects.Unversioned && slices.ContainsFunc(p.rules.Enabled(), func(r rule.Rule) bool { return !r.SkipMarkers })
	needsDelete := p.rules.HasDeletes() || followsMarkers && hasVersions
	response, err := p.send(ctx, s3client.Request{Method: http.MethodDelete, Key: p.key}, nil)
	switch {
	case errors.Is(err, imports.ErrNotFound): // an earlier attempt has had its effect
	case err != nil && (!isRefusal(err) || needsDelete):
		return fmt.Errorf("delete an object (s3:DeleteObject), which the rule needs to follow deletions or delete markers: %w", err)
	case err == nil:
		p.written = append(p.written, response.Get("X-Amz-Version-Id"))
	}
	switch {
	case hasVersions && p.rules.HasDeletes():
		p.addNote("The target's bucket has versioning, so a deletion only adds a marker there. Its lifecycle rules must remove old versions.")
	case !hasVersions && followsMarkers && !p.rules.HasDeletes():
		p.addNote("The target's bucket has no versioning, so an overwrite replaces the copy, and delete markers are not followed.")
	case !hasVersions:
		p.addNote("The target's bucket has no versioning, so an overwrite replaces the copy.")
	}
	return nil
}

func (p *probe) cleanUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), max(time.Until(p.retainedUntil), 0)+cleanUpTime)
	defer cancel()
	var failed error
	for _, id := range slices.Compact(p.written) {
		if id == "" && p.Features.HasVersions {
			continue
		}
		err := p.removeVersion(ctx, id, p.HasLock())
		if p.HasLock() && isRefusal(err) && retry.Sleep(ctx, time.Until(p.retainedUntil)) == nil { // the keys may not bypass a retention
			err = p.removeVersion(ctx, id, false)
		}
		failed = cmp.Or(failed, err)
	}
	if failed != nil {
		p.addNote("The probe could not remove its object %s: %v.", p.key, failed)
	}
}

func (p *probe) removeVersion(ctx context.Context, id string, bypasses bool) error {
	r := s3client.Request{Method: http.MethodDelete, Key: p.key, Query: url.Values{}, Header: http.Header{}}
	if id != "" {
		r.Query.Set("versionId", id)
	}
	if bypasses {
		r.Header.Set("X-Amz-Bypass-Governance-Retention", "true")
	}
	if _, err := p.send(ctx, r, nil); !errors.Is(err, imports.ErrNotFound) {
		return err
	}
	return nil
}
