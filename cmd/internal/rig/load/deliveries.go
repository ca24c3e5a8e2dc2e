package load

import (
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/events/message"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/deliveries"
	"catena/s3api/objects"
	"catena/s3api/s3xml"
)

// deliveryStore implements deliveries.Store with S3 requests.
type deliveryStore struct{ versionStore }

// Deliveries returns the gateway as a store for package deliveries.
func (g Gateway) Deliveries() deliveries.Store { return deliveryStore{versionStore{g}} }

func (g Gateway) adminClient() adminapi.Client {
	return adminapi.Client{Addr: g.Admin, Access: g.AccessKey, Secret: g.SecretKey, Now: time.Now}
}

// AddTargets adds the targets of package deliveries. It may be repeated after an error.
func (g Gateway) AddTargets(ctx context.Context, endpoint string) error {
	for _, t := range deliveries.Targets(endpoint) {
		spec := adminapi.TargetSpec{Name: t.Name, Kind: string(t.Kind), Options: t.Options}
		if _, err := adminapi.OpAddTarget.Call(ctx, g.adminClient(), adminapi.AddTargetRequest{TargetSpec: spec}); err != nil {
			return fmt.Errorf("load: add the target %s: %w", t.Name, err)
		}
	}
	return nil
}

func (s deliveryStore) CreateBucket(ctx context.Context, bucket string, withLock bool) error {
	if withLock {
		return s.versionStore.CreateBucket(ctx, bucket, true)
	}
	return s.g.MakeBucket(ctx, bucket)
}

func (s deliveryStore) SetRules(ctx context.Context, bucket string, n s3xml.Notification) error {
	err := s.putXML(ctx, "/"+bucket+"?lifecycle", http.Header{}, "<LifecycleConfiguration><Rule><Status>Enabled</Status>"+
		"<Filter><Prefix>%s</Prefix></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>", deliveries.ExpiringPrefix)
	if err != nil {
		return err
	}
	return s.putXML(ctx, "/"+bucket+"?notification", http.Header{"X-Amz-Skip-Destination-Validation": {"true"}}, "%s", n.AppendXML(nil))
}

func (s deliveryStore) Write(ctx context.Context, p deliveries.Path, w deliveries.Write, body []byte) (id string, err error) {
	update := objects.Update{Bucket: p.Bucket, Key: p.Key, Version: w.ID, Bypass: true}
	tagging := "/" + p.String() + "?tagging"
	if w.ID != "" {
		tagging += "&versionId=" + url.QueryEscape(w.ID)
	}
	switch w.Name {
	case message.Put:
		return s.Put(ctx, p.Bucket, p.Key, body, objects.Lock{})
	case message.Copy:
		return s.copy(ctx, p, w.Source)
	case message.CompleteMultipartUpload:
		return s.upload(ctx, p, body)
	case message.Delete, message.DeleteMarkerCreated:
		return s.Delete(ctx, objects.Delete{Bucket: p.Bucket, Key: p.Key, Version: w.ID, Bypass: w.ID != ""})
	case message.TaggingPut:
		return "", s.putXML(ctx, tagging, http.Header{}, "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
	case message.TaggingDelete:
		_, _, err = s.g.do(ctx, http.MethodDelete, tagging, nil, nil)
		return "", err
	case message.RetentionPut:
		update.Retention = &objects.Retention{Mode: objects.Governance, Until: time.Unix(w.Until, 0)}
	case message.LegalHoldPut:
		if update.Hold = objects.HoldOff; w.IsHeld {
			update.Hold = objects.HoldOn
		}
	}
	return "", s.Update(ctx, update)
}

// copy restores a version in the way of S3's clients. Without one, it copies deliveries.SourceKey.
func (s deliveryStore) copy(ctx context.Context, p deliveries.Path, version string) (id string, err error) {
	source := versionTarget(deliveries.PlainBucket, deliveries.SourceKey, "")
	if version != "" {
		source = versionTarget(p.Bucket, p.Key, version)
	}
	header := http.Header{"X-Amz-Copy-Source": {source}, "X-Amz-Metadata-Directive": {"REPLACE"}}
	return s.create(ctx, http.MethodPut, "/"+p.String(), header, nil)
}

func (s deliveryStore) upload(ctx context.Context, p deliveries.Path, body []byte) (id string, err error) {
	var upload struct {
		ID string `xml:"UploadId"`
	}
	_, doc, err := s.g.do(ctx, http.MethodPost, "/"+p.String()+"?uploads", nil, nil)
	if err == nil {
		err = xml.Unmarshal(doc, &upload)
	}
	target := "/" + p.String() + "?uploadId=" + url.QueryEscape(upload.ID)
	var part http.Header
	if err == nil {
		part, _, err = s.g.do(ctx, http.MethodPut, target+"&partNumber=1", nil, body)
	}
	if objects.KindOf(err) == objects.KindUnknown { // the object does not exist in either case
		err = &objects.Error{Kind: objects.KindUnavailable, Op: "upload", Cause: err}
	}
	if err != nil {
		return "", err
	}
	doc = fmt.Appendf(nil, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s</ETag></Part></CompleteMultipartUpload>", part.Get("ETag"))
	return s.create(ctx, http.MethodPost, target, nil, doc)
}

// create sends a copy or a completion. A slow one has its status before its result. It may then fail later, or lack the version's id.
func (s deliveryStore) create(ctx context.Context, method, target string, header http.Header, body []byte) (id string, err error) {
	header, doc, err := s.g.do(ctx, method, target, header, body)
	if err != nil {
		return "", err
	}
	var result struct{ ETag string }
	err = xml.Unmarshal(doc, &result)
	id = header.Get(versionHeader)
	if err != nil || result.ETag == "" || id == "" && strings.HasPrefix(target, "/"+deliveries.LockedBucket) {
		return "", &objects.Error{Kind: objects.KindUnknown, Op: method, Key: target, Detail: string(doc), Cause: err}
	}
	return id, nil
}

func (s deliveryStore) Attributes(ctx context.Context, p deliveries.Path, id string) (a deliveries.Attributes, err error) {
	h, _, err := s.g.do(ctx, http.MethodGet, versionTarget(p.Bucket, p.Key, id), nil, nil)
	if err != nil {
		return a, err
	}
	a.Tags, _ = strconv.Atoi(h.Get("X-Amz-Tagging-Count")) // a version without tags has no count
	a.IsHeld = h.Get(holdHeader) == holdNames[objects.HoldOn]
	if until, err := time.Parse(time.RFC3339, h.Get(untilHeader)); err == nil {
		a.Until = until.Unix()
	}
	return a, nil
}

func (s deliveryStore) Backlog(ctx context.Context) (deliveries.Backlog, error) {
	events, err := adminapi.OpListTargets.Call(ctx, s.g.adminClient(), adminapi.ListTargetsRequest{})
	if err == nil && (events.Problem != "" || len(events.Targets) == 0) {
		err = fmt.Errorf("load: the targets are not counted: %s", events.Problem)
	}
	b := deliveries.Backlog{Dropped: map[string]int{}}
	for _, t := range events.Targets {
		b.Waiting += int(t.Backlog + t.SetAside)
		b.Dropped[t.Name] = int(t.Dropped)
	}
	return b, err
}
