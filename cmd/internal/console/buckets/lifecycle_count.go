package buckets

import (
	"context"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"

	"catena/chain/lifecycle"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
	"catena/s3api/policy"
)

// reachTime bounds the count before the confirmation of a rule. The page says so if the count is not complete.
const reachTime = 5 * time.Second

// reach counts what a lifecycle rule deletes.
type reach struct {
	rule lifecycle.Rule
	now  time.Time

	listed            int64
	objects, versions share
	// successor is the time of the previous entry, and newer the number of old versions of the key so far.
	successor, newer int64
}

// share has what a rule covers, and the part of it that is due.
type share struct{ covered, due adminapi.Tally }

// tags returns the tags that the rule requires. A listing has none, so each version counts as if it had these.
func (r *reach) tags() []lifecycle.Tag {
	return slices.Concat(r.rule.Filter.Tags, orZero(r.rule.And).Tags)
}

// add counts the next entry of a listing, which has the newest version of each key first.
func (r *reach) add(o minio.ObjectInfo) {
	v := lifecycle.Version{Target: lifecycle.Current, Key: o.Key, Size: o.Size, Tags: r.tags(), Since: o.LastModified.UnixMilli()}
	s := &r.objects
	if o.IsLatest {
		r.newer = 0
	} else {
		v.Target, v.Since, v.Newer = lifecycle.Noncurrent, r.successor, r.newer
		s = &r.versions
		r.newer++
	}
	r.listed++
	r.successor = o.LastModified.UnixMilli()
	due, by := lifecycle.Due([]lifecycle.Rule{r.rule}, &v, lifecycle.RealDay)
	if by == nil || o.IsDeleteMarker {
		return
	}
	s.covered.Objects++
	s.covered.Bytes += o.Size
	if due <= r.now.UnixMilli() {
		s.due.Objects++
		s.due.Bytes += o.Size
	}
}

func (s share) describe(noun string) string {
	covered := "It covers " + amount(s.covered.Objects, noun, s.covered.Bytes) + " today"
	switch {
	case s.covered.Objects == 0:
		return "It covers no " + noun + " today."
	case s.due.Objects == 0:
		return covered + ", and none is due yet."
	}
	return covered + ", and deletes " + amount(s.due.Objects, noun, s.due.Bytes) + " at once."
}

// describeReach returns sentences about the existing objects that a rule deletes.
func (b bucket) describeReach(rule lifecycle.Rule) (sentences []string) {
	if !expiresObjects(rule) && !expiresVersions(rule) {
		return nil
	}
	r := reach{rule: rule, now: time.Now()}
	isComplete, err := r.count(b)
	if err != nil {
		return []string{"The existing ones cannot be counted. " + web.Message(err)}
	}
	if !isComplete {
		sentences = append(sentences, "These figures are only for the first "+web.Plural(r.listed, "version")+". The rule may delete many more.")
	}
	if expiresObjects(rule) {
		sentences = append(sentences, r.objects.describe("object"))
	}
	if expiresVersions(rule) {
		sentences = append(sentences, r.versions.describe("old version"))
	}
	if len(r.tags()) > 0 {
		sentences = append(sentences, "The count includes those without the tags, which stay.")
	}
	if r.versions.covered.Objects > 0 && b.lock().IsSet {
		sentences = append(sentences, "The count includes locked versions, which stay while they are locked.")
	}
	return sentences
}

func (r *reach) count(b bucket) (isComplete bool, err error) {
	list := minio.ListObjectsOptions{Prefix: orZero(prefixFilter(&r.rule).Prefix), Recursive: true, WithVersions: expiresVersions(r.rule)}
	action := "s3:ListBucket"
	if list.WithVersions {
		action = "s3:ListBucketVersions"
	}
	if !b.permits(access.Simulation{Action: action, Keys: policy.Keys{"s3:prefix": {list.Prefix}}}) {
		return false, invalid("That needs the permission %s.", action)
	}
	ctx, cancel := context.WithTimeout(b.Context(), reachTime)
	defer cancel()
	for o := range b.S3().ListObjectsIter(ctx, b.Name, list) {
		if ctx.Err() != nil {
			break
		}
		if o.Err != nil {
			return false, o.Err
		}
		o.IsLatest = o.IsLatest || !list.WithVersions
		r.add(o)
	}
	return ctx.Err() == nil, nil
}
