package copies

import (
	"context"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"catena/cmd/internal/rig/load"
)

// Scope is what a kind of target gets.
type Scope int

const (
	// Site has all versions with their ACLs, the settings of buckets, and the identities.
	Site Scope = iota
	// Versions has all versions with their ids, dates, ETags and parts.
	Versions
	// Current has the current version of each key, with its metadata, tags and lock.
	Current
)

// Reader reads the account of a gateway's keys. A concurrent deletion can make it fail.
type Reader struct {
	load.Gateway
	Scope Scope
}

// settingQueries has the settings of a bucket that a standby gets, apart from the ACL. It is read-only.
var settingQueries = []string{
	"versioning", "object-lock", "encryption", "lifecycle", "cors", "tagging", "publicAccessBlock", "ownershipControls", "policy", "website",
}

// orderFact ends the name of the fact with the order of a key's versions.
const orderFact = " order"

// bytesFact ends the name of the fact with the digest of a version.
const bytesFact = " bytes"

// All returns everything in the scope.
func (r Reader) All(ctx context.Context) (Facts, error) {
	f, err := r.Buckets(ctx)
	if err != nil || r.Scope != Site {
		return f, err
	}
	return f, r.addIdentities(ctx, f)
}

// Buckets is like All without the identities.
func (r Reader) Buckets(ctx context.Context) (Facts, error) {
	dates, err := r.bucketDates(ctx)
	if err != nil {
		return nil, err
	}
	f := Facts{}
	for bucket := range dates {
		if err := r.addBucket(ctx, f, bucket); err != nil {
			return nil, err
		}
	}
	return f, nil
}

func (r Reader) decode(ctx context.Context, target string, into any) error {
	_, body, err := r.Request(ctx, http.MethodGet, target, nil, nil)
	if err != nil {
		return err
	}
	return xml.Unmarshal(body, into)
}

func isMissing(err error) bool { return load.StatusOf(err) == http.StatusNotFound }

func (r Reader) bucketDates(ctx context.Context) (map[string]string, error) {
	var list struct {
		Buckets []struct{ Name, CreationDate string } `xml:"Buckets>Bucket"`
	}
	err := r.decode(ctx, "/", &list)
	dates := map[string]string{}
	for _, b := range list.Buckets {
		dates[b.Name] = b.CreationDate
	}
	return dates, err
}

func (r Reader) addBucket(ctx context.Context, f Facts, bucket string) error {
	if r.Scope == Site {
		if err := r.addSettings(ctx, f, bucket); err != nil {
			return err
		}
	}
	return r.addKeys(ctx, f, bucket, "")
}

func (r Reader) addSettings(ctx context.Context, f Facts, bucket string) error {
	dates, err := r.bucketDates(ctx)
	if err != nil || dates[bucket] == "" {
		return err
	}
	f[bucket] = dates[bucket]
	for _, query := range settingQueries {
		name := bucket + "?" + query
		_, body, err := r.Request(ctx, http.MethodGet, "/"+name, nil, nil)
		if err != nil && !isMissing(err) {
			return err
		}
		f[name] = string(body)
	}
	f[bucket+"?acl"], err = r.grants(ctx, "/"+bucket+"?acl")
	return err
}

// grants describes an ACL without the owner's id and name, which a pairing may change.
func (r Reader) grants(ctx context.Context, target string) (string, error) {
	var acl struct {
		Owner  string `xml:"Owner>ID"`
		Grants []struct {
			Grantee    struct{ ID, URI string }
			Permission string
		} `xml:"AccessControlList>Grant"`
	}
	err := r.decode(ctx, target, &acl)
	return strings.ReplaceAll(fmt.Sprint(acl.Grants), acl.Owner, "owner"), err
}

// version is an element of a listing.
type version struct {
	XMLName                 xml.Name
	ID                      string `xml:"VersionId"`
	Key, ETag, LastModified string
	Size                    int64
	IsLatest                bool
}

func (v version) isMarker() bool { return v.XMLName.Local == "DeleteMarker" }

// versions lists by key, and newest first. A missing bucket has none.
func (r Reader) versions(ctx context.Context, bucket, prefix string) (all []version, err error) {
	query := url.Values{"versions": {""}, "prefix": {prefix}}
	for {
		var page struct {
			IsTruncated bool
			NextKey     string    `xml:"NextKeyMarker"`
			NextVersion string    `xml:"NextVersionIdMarker"`
			Elements    []version `xml:",any"`
		}
		err := r.decode(ctx, "/"+bucket+"?"+s3utils.QueryEncode(query), &page)
		if isMissing(err) {
			return nil, nil
		}
		all = append(all, slices.DeleteFunc(page.Elements, func(v version) bool { return v.Key == "" })...)
		if err != nil || !page.IsTruncated {
			return all, err
		}
		query.Set("key-marker", page.NextKey)
		query.Set("version-id-marker", page.NextVersion)
	}
}

func targetOf(bucket, key string) string { return s3utils.EncodePath("/" + bucket + "/" + key) }

func (r Reader) addKeys(ctx context.Context, f Facts, bucket, prefix string) error {
	all, err := r.versions(ctx, bucket, prefix)
	if err != nil {
		return err
	}
	for _, v := range all {
		if r.Scope == Current && v.Key == ".catena-writer" { // the target's record of its writer is no copy
			continue
		}
		name := bucket + "/" + v.Key
		if r.Scope != Current {
			f[name+orderFact] += fmt.Sprintln(v.ID, v.IsLatest)
			name += " " + v.ID
			f[name] = fmt.Sprintln(v.XMLName.Local, v.LastModified, v.ETag, v.Size)
		}
		if v.isMarker() || r.Scope == Current && !v.IsLatest {
			continue
		}
		if err := r.addVersion(ctx, f, name, targetOf(bucket, v.Key)+"?versionId="+v.ID); err != nil {
			return err
		}
	}
	return nil
}

func digestOf(body []byte) string { return fmt.Sprintf("%.12x", sha256.Sum256(body)) }

func (r Reader) addVersion(ctx context.Context, f Facts, name, target string) error {
	header, body, err := r.Request(ctx, http.MethodGet, target, nil, nil)
	if err != nil {
		return err
	}
	f[name+bytesFact] = digestOf(body)
	f[name+" metadata"] = r.metadataOf(header)
	if header.Get("X-Amz-Object-Lock-Legal-Hold") == "ON" {
		f[name+" hold"] = "on"
	}
	if mode := header.Get("X-Amz-Object-Lock-Mode"); mode != "" {
		until, err := time.Parse(time.RFC3339, header.Get("X-Amz-Object-Lock-Retain-Until-Date"))
		if err != nil {
			return err
		}
		f[name+" retention"] = fmt.Sprintln(mode, until)
	}
	if header.Get("X-Amz-Tagging-Count") != "" {
		var set struct {
			Tags []struct{ Key, Value string } `xml:"TagSet>Tag"`
		}
		if err := r.decode(ctx, target+"&tagging", &set); err != nil {
			return err
		}
		for _, tag := range set.Tags {
			f[name+" tag "+tag.Key] = "=" + tag.Value
		}
	}
	if r.Scope != Current && strings.Contains(header.Get("ETag"), "-") {
		part, _, err := r.Request(ctx, http.MethodHead, target+"&partNumber=1", nil, nil)
		if err != nil {
			return err
		}
		if part.Get("ETag") != header.Get("ETag") {
			return fmt.Errorf("copies: %s was replaced while it was read", name)
		}
		f[name+" parts"] = fmt.Sprintln(part.Get("X-Amz-Mp-Parts-Count"), part.Get("Content-Range"))
	}
	if r.Scope == Site {
		f[name+" acl"], err = r.grants(ctx, target+"&acl")
	}
	return err
}

func (r Reader) metadataOf(header http.Header) string {
	const encryption = "X-Amz-Server-Side-Encryption"
	fields := []string{header.Get("Content-Type"), header.Get("Cache-Control"), header.Get("Content-Disposition")}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if strings.HasPrefix(name, "X-Amz-Meta-") && name != "X-Amz-Meta-Catena-Etag" {
			fields = append(fields, name+"="+header.Get(name))
		}
	}
	switch {
	case header.Get(encryption) == "":
	case r.Scope == Site:
		fields = append(fields, header.Get(encryption), path.Base(header.Get(encryption+"-Aws-Kms-Key-Id")))
	default: // such a target chooses its own key
		fields = append(fields, "encrypted")
	}
	return strings.Join(fields, " ")
}
