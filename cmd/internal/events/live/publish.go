package live

import (
	"cmp"
	"context"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/rules"
	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
)

// This file turns the writes and reads of this node into events for listeners. It builds the event of a write from the command that the
// node sent to a tablet, and from the tablet's answer. So it needs no subscriber and no change row.

// IsWatched reports whether anybody listens. Otherwise callers can skip PublishWrite.
func (h *Hub) IsWatched() bool { return h.hasBuffers.Load() }

// PublishWrite publishes the changes of a command that a tablet has answered. The commands of a migration or a replication, which have
// a Run, have no events.
func (h *Hub) PublishWrite(ctx context.Context, cmd tablet.Command, a tablet.Answer) {
	if a.Status != tablet.StatusOK || cmd.Run != 0 {
		return
	}
	changes := changesOf(&cmd, &a)
	if len(changes) == 0 {
		return
	}
	feed, origin, now := tablet.Feed{Bucket: cmd.Bucket}, objects.OriginOf(ctx), time.Now()
	origin.Shorten()
	req := edge.RequestOf(ctx)
	if b := bucketOf(req); b != nil && b.ID() == cmd.Bucket {
		feed.BucketName, feed.Owner = req.Bucket, b.Owner
	}
	events := make([]*event, len(changes))
	for i := range changes {
		c := &changes[i]
		if c.Kind&tablet.Creations != 0 {
			c.Kind = creationKind(req, c.Kind)
		}
		c.Time, c.Origin = now.UnixMilli(), origin
		c.IsVersioned = cmd.Versioned || cmp.Or(c.VersionID, tablet.NullVersion) != tablet.NullVersion
		// A sequencer orders the events of a key by the tablet's time and the position in its log. An answer lacks that position, so
		// this node's clock orders the writes within one millisecond.
		c.Sequencer = tablet.NewSequencer(a.Time, uint64(now.UnixNano()), uint16(i))
		_, isUpdate := cmd.Action.(*tablet.UpdateObject)
		events[i] = &event{Event: rules.EventOf(&feed, c), BucketID: cmd.Bucket, LacksObject: isUpdate}
	}
	h.publish(events...)
}

// bucketOf returns the bucket of an S3 request, or nil.
func bucketOf(req *edge.Request) *access.Bucket {
	if req == nil {
		return nil
	}
	if p, ok := req.Permit.(*access.Permit); ok {
		return p.Bucket()
	}
	return nil
}

// creationKind returns the kind of a new version. Without a request, it comes from a restore or a clone.
func creationKind(req *edge.Request, byAction tablet.ChangeKind) tablet.ChangeKind {
	switch {
	case req == nil, req.Op == route.CopyObject:
		return tablet.ChangeCopy
	case req.Op == route.PostObject:
		return tablet.ChangePost
	}
	return byAction
}

func changesOf(cmd *tablet.Command, a *tablet.Answer) (changes []tablet.Change) {
	c := tablet.Change{ChangeID: tablet.ChangeID{Key: cmd.Key}, VersionID: a.VersionID}
	created := func(kind tablet.ChangeKind, o *tablet.Object) []tablet.Change {
		c.Kind, c.Size, c.ETag, c.Headers, c.User = kind, o.Size, o.ETag, o.Meta.Headers, o.Meta.User
		return []tablet.Change{c}
	}
	switch act := cmd.Action.(type) {
	case *tablet.PutObject:
		return created(tablet.ChangePut, &act.Object)
	case *tablet.Complete:
		return created(tablet.ChangeComplete, &act.Object)
	case *tablet.UpdateObject:
		c.Kind = updateKind(act)
		return []tablet.Change{c}
	case *tablet.DeleteObject:
		d := tablet.DeleteKey{Key: cmd.Key, Version: act.Version}
		return appendDelete(nil, &d, tablet.KeyAnswer{Status: a.Status, Existed: a.Existed, Marker: a.Marker}, a.VersionID)
	case *tablet.DeleteMany:
		for i := range min(len(act.Keys), len(a.Keys)) {
			changes = appendDelete(changes, &act.Keys[i], a.Keys[i], a.VersionID)
		}
	}
	return changes
}

func updateKind(u *tablet.UpdateObject) tablet.ChangeKind {
	switch {
	case u.Retention != nil:
		return tablet.ChangeRetention
	case u.Hold != tablet.HoldUnset:
		return tablet.ChangeLegalHold
	case u.SetTags && len(u.Tags) > 0:
		return tablet.ChangePutTags
	case u.SetTags:
		return tablet.ChangeDeleteTags
	}
	return tablet.ChangeACL
}

// appendDelete appends the change of a delete, if it has made one. markerID is the id of the markers that its entry has added.
func appendDelete(changes []tablet.Change, d *tablet.DeleteKey, a tablet.KeyAnswer, markerID string) []tablet.Change {
	if a.Status != tablet.StatusOK || !a.Existed && !a.Marker {
		return changes
	}
	c := tablet.Change{ChangeID: tablet.ChangeID{Key: d.Key}, VersionID: d.Version, IsMarker: a.Marker}
	switch addsMarker := a.Marker && d.Version == ""; {
	case addsMarker && d.Expiry != nil:
		c.Kind, c.VersionID = tablet.ChangeExpireMarker, markerID
	case addsMarker:
		c.Kind, c.VersionID = tablet.ChangeMarker, markerID
	case d.Expiry != nil:
		c.Kind = tablet.ChangeExpire
	default:
		c.Kind = tablet.ChangeDelete
	}
	return append(changes, c)
}

// readNames is read-only.
var readNames = map[route.Operation]message.Name{
	route.GetObject:           message.AccessedGet,
	route.HeadObject:          message.AccessedHead,
	route.GetObjectAttributes: message.AccessedAttributes,
	route.GetObjectRetention:  message.AccessedGetRetention,
	route.GetObjectLegalHold:  message.AccessedGetLegalHold,
}

// PublishRead implements s3api.Config.OnRead.
func (s *Service) PublishRead(req *edge.Request, info objects.Info) {
	hasListeners, hasRules := s.cfg.Hub.wantsReads.Load(), s.cfg.Targets.WantsReads(req.Bucket)
	if !hasListeners && !hasRules {
		return
	}
	e := requestEvent(req, readNames[req.Op], info.Modified)
	e.IsRead, e.Range = true, req.Header.Get("range")
	if info.Versioned {
		e.VersionID = info.VersionID
	}
	setObject(&e.Event, &info)
	if hasRules {
		s.cfg.Targets.PublishRead(e.Event)
	}
	if hasListeners {
		s.cfg.Hub.publish(e)
	}
}

// requestEvent returns the event of a request that has written no object. Its sequencer is lower than that of any write later than
// after.
func requestEvent(req *edge.Request, name message.Name, after time.Time) *event {
	p := req.Permit.(*access.Permit)
	c := tablet.Change{Time: time.Now().UnixMilli(), Origin: p.Origin()}
	c.Origin.Shorten()
	c.Key, c.Sequencer = req.Key, tablet.NewSequencer(after.UnixMilli(), 0, 0)
	e := &event{Event: rules.EventOf(&tablet.Feed{BucketName: req.Bucket, Owner: p.Bucket().Owner}, &c), BucketID: p.Bucket().ID()}
	e.Name, e.ContentType, e.Metadata = name, "", nil
	return e
}

// setObject adds the description of an object to an event.
func setObject(e *message.Event, info *objects.Info) {
	var c tablet.Change
	h := info.Meta.Headers
	for name, value := range map[string]string{
		"Content-Type": h.ContentType, "Content-Encoding": h.ContentEncoding, "Content-Disposition": h.ContentDisposition,
		"Content-Language": h.ContentLanguage, "Cache-Control": h.CacheControl, "Expires": h.Expires,
	} {
		if value != "" {
			c.Headers = append(c.Headers, tablet.Pair{Name: name, Value: value})
		}
	}
	for name, value := range info.Meta.User {
		c.User = append(c.User, tablet.Pair{Name: name, Value: value})
	}
	described := rules.EventOf(&tablet.Feed{}, &c)
	e.Size, e.ETag, e.ContentType, e.Metadata = info.Size, info.ETag, described.ContentType, described.Metadata
}
