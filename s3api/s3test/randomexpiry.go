package s3test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/lifecycle"
	"catena/s3api/objects"
	"catena/s3api/s3test/model"
)

// Expiry controls the clock and the expiry worker of an endpoint. The model can predict what expires only if time passes and
// rules apply between two requests.
type Expiry interface {
	// Now returns the time of the endpoint's storage. Only NextDay changes it.
	Now() time.Time
	// NextDay advances the time by about a day, and applies lifecycle rules until nothing more is due.
	NextDay(t testing.TB)
}

func (s *suite) newModel() *model.Model {
	if s.Expiry == nil {
		return model.New(model.Config{})
	}
	return model.New(model.Config{Now: s.Expiry.Now})
}

// nextDay sometimes replaces the rules, lets a day pass on both sides, and compares the versions that remain.
func (w *walk) nextDay(t testing.TB) {
	if w.oneIn(2) {
		w.setRules(t)
	}
	w.s.Expiry.NextDay(t)
	changes, err := w.m.Expire(modelBucket)
	require.NoError(t, err)
	w.note("next day -> %d expired", changes)
	for _, key := range walkKeys() { // records the ids of new delete markers
		var e *objects.Error
		if _, err := w.m.Head(context.Background(), modelBucket, key, ""); errors.As(err, &e) && e.Marker != nil {
			w.added(t, key, e.Marker.VersionID, w.s.send(t, objectCall("HEAD", w.bucket, key)).version())
		}
	}
	w.sameVersions(t, "", "", 1000)
}

func (w *walk) setRules(t testing.TB) {
	var cfg lifecycle.Config
	var doc string
	for i := range 1 + w.rng.IntN(3) {
		r := lifecycle.Rule{ID: itoa(i), Enabled: true}
		filter, action := w.ruleFilter(&r.Filter), w.ruleAction(&r)
		doc += "<Rule><ID>" + r.ID + "</ID><Status>Enabled</Status><Filter>" + filter + "</Filter>" + action + "</Rule>"
		cfg.Rules = append(cfg.Rules, r)
	}
	err := w.m.PutSetting(context.Background(), objects.PutSetting{Bucket: modelBucket, Name: lifecycle.SettingName, Value: lifecycle.Encode(&cfg)})
	w.expect(t, "rules "+doc, err, w.s.send(t, lifecycleCall(w.bucket, doc)))
}

// ruleFilter sets a random filter and returns its XML.
func (w *walk) ruleFilter(f *lifecycle.Filter) string {
	switch w.rng.IntN(6) {
	case 0, 1:
		f.Prefix = new(w.key())
		return "<Prefix>" + *f.Prefix + "</Prefix>"
	case 2:
		f.Tags = []lifecycle.Tag{{Key: "x", Value: itoa(w.rng.IntN(10))}}
		return "<Tag><Key>x</Key><Value>" + f.Tags[0].Value + "</Value></Tag>"
	case 3:
		f.LargerThan = new(int64(4096))
		return "<ObjectSizeGreaterThan>4096</ObjectSizeGreaterThan>"
	}
	return ""
}

// ruleAction sets a random action that is valid with the rule's filter, and returns its XML.
func (w *walk) ruleAction(r *lifecycle.Rule) string {
	days, onlyPrefix := 1+w.rng.Int64N(2), r.Filter.Tags == nil && r.Filter.LargerThan == nil
	switch n := w.rng.IntN(7); {
	case n == 0 && onlyPrefix:
		r.AbortDays = days
		return fmt.Sprintf("<AbortIncompleteMultipartUpload><DaysAfterInitiation>%d</DaysAfterInitiation></AbortIncompleteMultipartUpload>", days)
	case n == 1 && onlyPrefix:
		r.ExpiredMarkers = new(true)
		return "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
	case n < 4:
		r.Days = days
		return fmt.Sprintf("<Expiration><Days>%d</Days></Expiration>", days)
	}
	var newer string
	if r.NoncurrentDays, r.NewerNoncurrent = days, w.rng.Int64N(3); r.NewerNoncurrent > 0 {
		newer = fmt.Sprintf("<NewerNoncurrentVersions>%d</NewerNoncurrentVersions>", r.NewerNoncurrent)
	}
	if n := r.NewerNoncurrent; n > 0 && n == days {
		r.NoncurrentDays = 0
		return "<NoncurrentVersionExpiration>" + newer + "</NoncurrentVersionExpiration>"
	}
	return fmt.Sprintf("<NoncurrentVersionExpiration><NoncurrentDays>%d</NoncurrentDays>%s</NoncurrentVersionExpiration>", days, newer)
}
