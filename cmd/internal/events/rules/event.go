package rules

import (
	"net/textproto"
	"path"
	"strings"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/events/message"
)

// names maps the kinds of change rows to their events. Some kinds have none.
var names = map[tablet.ChangeKind]message.Name{
	tablet.ChangePut:          message.Put,
	tablet.ChangePost:         message.Post,
	tablet.ChangeCopy:         message.Copy,
	tablet.ChangeComplete:     message.CompleteMultipartUpload,
	tablet.ChangeDelete:       message.Delete,
	tablet.ChangeMarker:       message.DeleteMarkerCreated,
	tablet.ChangeExpire:       message.ExpirationDelete,
	tablet.ChangeExpireMarker: message.ExpirationMarkerCreated,
	tablet.ChangePutTags:      message.TaggingPut,
	tablet.ChangeDeleteTags:   message.TaggingDelete,
	tablet.ChangeRetention:    message.RetentionPut,
	tablet.ChangeLegalHold:    message.LegalHoldPut,
	tablet.ChangeACL:          message.ACLPut,
}

// EventOf returns the event of a change. Its Name is empty for a kind of change that has no event.
func EventOf(f *tablet.Feed, c *tablet.Change) message.Event {
	e := message.Event{
		Name: names[c.Kind], Time: time.UnixMilli(c.Time), Bucket: f.BucketName, Owner: f.Owner,
		Key: c.Key, ETag: c.ETag, Size: c.Size, Sequencer: c.Sequencer.String(), RuleID: c.Rule,
		Principal: PrincipalOf(&c.Origin), SourceIP: c.Origin.SourceIP, RequestID: c.Origin.RequestID, UserAgent: c.Origin.UserAgent,
		Endpoint: c.Origin.Endpoint,
	}
	if c.IsVersioned {
		e.VersionID = c.VersionID
	}
	if c.IsMarker || c.Kind&tablet.Removals != 0 {
		return e
	}
	e.Metadata = map[string]string{"content-type": "binary/octet-stream"}
	for _, h := range c.Headers {
		e.Metadata[strings.ToLower(h.Name)] = h.Value
	}
	for _, u := range c.User {
		e.Metadata[textproto.CanonicalMIMEHeaderKey("x-amz-meta-"+u.Name)] = u.Value
	}
	e.ContentType = e.Metadata["content-type"]
	return e
}

// PrincipalOf returns the name of the user who has sent a request, or else its access key. Both are the same for a user from MinIO.
func PrincipalOf(o *tablet.Origin) string {
	if strings.Contains(o.Principal, ":user/") {
		return path.Base(o.Principal)
	}
	return o.AccessKey
}
