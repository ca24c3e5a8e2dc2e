package s3client

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/plan"
)

var errOtherDocument = errors.New("the response is not a whole")

// page is a response of ListObjectVersions or ListObjectsV2.
type page struct {
	XMLName                              xml.Name
	IsTruncated                          *bool
	EncodingType                         string
	NextKeyMarker, NextContinuationToken string
	NextVersionID                        string `xml:"NextVersionIdMarker"`
	// Entries keeps versions and delete markers in their common order.
	Entries  []entry `xml:",any"`
	versions []plan.Version
	// folders has the common prefixes.
	folders []string
}

type entry struct {
	XMLName      xml.Name
	Key, ETag    string
	ID           string `xml:"VersionId"`
	LastModified time.Time
	Size         int64
	IsLatest     bool
	StorageClass string
	// Prefix is the only field of a common prefix.
	Prefix string
	// Only MinIO lists metadata and tags.
	UserMetadata *struct {
		Fields []struct {
			XMLName xml.Name
			Value   string `xml:",chardata"`
		} `xml:",any"`
	}
	UserTags string
}

// page fetches one page of a listing.
func (b *Bucket) page(ctx context.Context, query url.Values) (p *page, err error) {
	query.Set("encoding-type", "url")
	query.Set("max-keys", strconv.Itoa(b.c.PageSize))
	root := "ListBucketResult"
	if query.Has("versions") {
		root = "ListVersionsResult"
		query.Set("metadata", "true")
	}
	err = retry.Do(ctx, b.c.RetryFor, IsTemporary, func() error {
		res, err := b.c.Send(ctx, Request{Bucket: b.name, Query: query})
		if AsError(err).Status == http.StatusBadRequest && query.Has("metadata") { // MinIO's extension is refused
			query.Del("metadata")
			res, err = b.c.Send(ctx, Request{Bucket: b.name, Query: query})
		}
		if err != nil {
			return err
		}
		p = new(page)
		if err := decode(res, p); err != nil {
			query.Del("metadata") // MinIO uses the names of metadata as elements, even if XML forbids them
			return err
		}
		return p.parse(root)
	})
	if err != nil {
		return nil, fmt.Errorf("list the %s: %w", b.c.Noun, err)
	}
	return p, nil
}

// parse checks the page, and fills in versions.
func (p *page) parse(root string) (err error) {
	if p.XMLName.Local != root || p.IsTruncated == nil {
		return fmt.Errorf("%w %s", errOtherDocument, root)
	}
	for _, e := range p.Entries {
		if e.XMLName.Local != "CommonPrefixes" {
			continue
		}
		folder, err := p.unescape(e.Prefix)
		if err != nil {
			return err
		}
		p.folders = append(p.folders, folder)
	}
	entries := slices.DeleteFunc(p.Entries, func(e entry) bool {
		return e.XMLName.Local != "Version" && e.XMLName.Local != "Contents" && !e.isMarker()
	})
	for i := range entries {
		e := &entries[i]
		if e.Key, err = p.unescape(e.Key); err != nil {
			return err
		}
		if e.Key == "" || e.LastModified.IsZero() || e.Size < 0 {
			return errors.New("an entry lacks its key, date or size")
		}
	}
	for _, e := range interleave(entries) {
		p.versions = append(p.versions, e.version())
	}
	p.Entries = nil
	if len(p.versions) > 0 && p.NextKeyMarker == p.versions[len(p.versions)-1].Key { // Ceph does not encode the marker
		return nil
	}
	p.NextKeyMarker, err = p.unescape(p.NextKeyMarker)
	return err
}

// interleave restores the order of a page that lists all delete markers before or after all versions, as some servers do.
// It leaves a page alone whose keys ascend and begin with their latest version, because dates can tie or go back.
func interleave(entries []entry) []entry {
	ordered, switches := true, 0
	for i := 1; i < len(entries); i++ {
		previous, e := &entries[i-1], &entries[i]
		ordered = ordered && (previous.Key < e.Key || previous.Key == e.Key && !e.IsLatest)
		if previous.isMarker() != e.isMarker() {
			switches++
		}
	}
	if !ordered && switches == 1 {
		rank := map[bool]int{false: 1}
		slices.SortStableFunc(entries, func(a, b entry) int {
			return cmp.Or(cmp.Compare(a.Key, b.Key), rank[a.IsLatest]-rank[b.IsLatest], b.LastModified.Compare(a.LastModified))
		})
	}
	return entries
}

func (p *page) unescape(key string) (string, error) {
	if p.EncodingType != "url" {
		return key, nil
	}
	return url.QueryUnescape(key)
}

func (e *entry) isMarker() bool { return e.XMLName.Local == "DeleteMarker" }

func (e *entry) version() plan.Version {
	v := plan.Version{Key: e.Key, ID: cmp.Or(e.ID, plan.NullID), Modified: e.LastModified.Truncate(time.Millisecond), Marker: e.isMarker()}
	if v.Marker {
		return v
	}
	v.Size, v.ETag, v.Class = e.Size, strings.Trim(e.ETag, `"`), e.StorageClass
	if e.UserMetadata == nil {
		return v
	}
	header := http.Header{}
	for _, f := range e.UserMetadata.Fields {
		header.Add(f.XMLName.Local, f.Value)
	}
	details, err := parseDetails(header, 0)
	tags, tagErr := url.ParseQuery(e.UserTags)
	if err != nil || tagErr != nil {
		return v // the caller asks the server for the details
	}
	for name := range tags {
		details.Tags[name] = tags.Get(name)
	}
	v.Details = details
	return v
}
