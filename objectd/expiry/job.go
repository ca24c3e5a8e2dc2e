package expiry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/lifecycle"
	"catena/chain/tablet"
)

// jobID identifies the part of a bucket that is in one tablet.
type jobID struct {
	bucket     chain.BucketID
	tablet     chain.TabletID
	generation uint64
}

// job applies the rules of a bucket in one tablet, pass after pass.
type job struct {
	jobID
	w *Worker
	// name is the bucket's name, and owner its account. firstKey routes queries to the tablet.
	name, owner, firstKey string
	// at is the state of the last pass. began is when it was scheduled, or zero once it is done.
	at      progress
	began   time.Time
	scanned int64
	queued  bool
	// loaded reports whether the saved progress has been read, and isSaved whether there is any.
	loaded, isSaved bool
	savedAt         time.Time
	// settingsTime is the last known time of the tablet that has the bucket's settings.
	settingsTime int64
}

// These errors end a job's turn, but are not failures. The next poll drops the job or retries it.
var (
	errGone  = errors.New("the bucket, its rules or the tablet no longer exist")
	errEarly = errors.New("a clock of the tablet has not reached the time")
)

// pageItems is the maximum number of deletes, aborts and transitions of a page. Requests wait while the head evaluates a DeleteMany.
const pageItems = 250

// step handles the next page of the pass.
func (j *job) step(ctx context.Context) error {
	if !j.loaded {
		if err := j.load(ctx); err != nil || j.at.Done {
			return err
		}
	}
	_, rules, err := j.rules(ctx)
	if err != nil {
		return err
	}
	res, err := j.find(ctx, rules.Value)
	if err != nil {
		return err
	}
	page := res.Expired
	j.w.report.add(Counts{Scanned: page.Scanned, Locked: page.Locked})
	if len(page.Deletes)+len(page.Uploads)+len(page.Transitions) > 0 {
		// The rules are read again, so that they never apply to a version that was written after they were replaced.
		rec, latest, err := j.rules(ctx)
		if err != nil || latest.Rev != rules.Rev {
			return err
		}
		if err := j.remove(ctx, rec, page, res.Time); err != nil {
			return err
		}
		if err := j.transition(ctx, rec, page.Transitions, res.Time); err != nil {
			return err
		}
	}
	j.at.Cursor, j.at.Done, j.scanned = page.Next, !page.More, j.scanned+page.Scanned
	return j.saveIfDue(ctx)
}

// setting returns the bucket's record and one of its settings, which is nil if it is not set.
func (j *job) setting(ctx context.Context, name string) (*tablet.Record, *tablet.Setting, error) {
	res, err := j.w.query(ctx, tablet.Query{Key: tablet.BucketRecordPrefix + j.name, Ask: tablet.AskSetting{Name: name}})
	j.settingsTime = res.Time
	if err == nil && (res.Record == nil || res.Record.ID != j.bucket || !appliesRules(res.Record)) {
		err = errGone
	}
	return res.Record, res.Setting, err
}

// rules returns the bucket's record and its rules.
func (j *job) rules(ctx context.Context) (*tablet.Record, *tablet.Setting, error) {
	rec, rules, err := j.setting(ctx, lifecycle.SettingName)
	if err == nil && rules == nil {
		err = errGone
	}
	return rec, rules, err
}

// find returns the next page. If the tablet has had no entry since midnight, it first advances the tablet's time.
func (j *job) find(ctx context.Context, rules []byte) (tablet.Result, error) {
	// A saved pass may be from a time when the clocks were ahead.
	midnight := min(j.at.Midnight, j.w.day.Start(j.w.cfg.Now().UnixMilli()))
	q := tablet.Query{Bucket: j.bucket, Key: j.firstKey, Ask: tablet.AskExpired{
		Rules: rules, Day: j.w.day, NotBefore: midnight, From: j.at.Cursor, Max: pageItems, MaxSteps: j.w.cfg.PageRows, MinCoded: j.w.cfg.Coding().MinCoded,
	}}
	res, err := j.w.query(ctx, q)
	if err == nil && res.Status == tablet.RefusedTime && res.Time < midnight {
		if _, err = j.w.command(ctx, tablet.Command{Bucket: j.bucket, Key: j.firstKey, ObservedTime: res.Time, Action: &tablet.Empty{}}); err == nil {
			res, err = j.w.query(ctx, q)
		}
	}
	switch {
	case err != nil:
		return res, err
	case res.Tablet != j.tablet || res.Generation != j.generation:
		return res, errGone
	case res.Status == tablet.RefusedTime:
		return res, errEarly
	}
	return res, nil
}

// remove deletes the versions and aborts the uploads of a page. observed is a time of the tablet.
func (j *job) remove(ctx context.Context, rec *tablet.Record, page *tablet.ExpiredResult, observed int64) error {
	for left := page.Deletes; len(left) > 0; {
		a, err := j.send(ctx, rec, left[0].Key, observed, &tablet.DeleteMany{Keys: left})
		if err != nil {
			return err
		}
		if left, err = j.remaining(left, &a); err != nil {
			return err
		}
	}
	for _, u := range page.Uploads {
		a, err := j.send(ctx, rec, u.Key, observed, &tablet.Abort{Upload: u.ID})
		if err != nil {
			return err
		}
		if a.Status == tablet.StatusOK {
			j.w.report.add(Counts{Uploads: 1})
		}
	}
	return nil
}

// transition sets the code of versions to that of their bucket. The worker for conversion then moves their bytes.
func (j *job) transition(ctx context.Context, rec *tablet.Record, versions []tablet.NamedVersion, observed int64) error {
	coding := j.w.cfg.Coding()
	code := rec.Coding.CodeFor(tablet.ClassCoded, coding)
	if code.IsZero() && coding.Fence != 0 { // the cluster has left its last code, and the other rules must go on
		return nil
	}
	for _, v := range versions {
		if code.IsZero() {
			return errors.New("a transition is due, but this node knows no enabled code")
		}
		if _, err := j.send(ctx, rec, v.Key, observed, &tablet.SetCode{Version: v.VersionID, IfRev: v.Rev, Code: code, MinCoded: coding.MinCoded}); err != nil {
			return err
		}
	}
	return nil
}

// remaining counts the deletes that took effect, and returns those to send again. A version that has changed since the
// query is left to the next pass.
func (j *job) remaining(sent []tablet.DeleteKey, a *tablet.Answer) (left []tablet.DeleteKey, err error) {
	if len(a.Keys) != len(sent) || a.Keys[0].Status.Refused() {
		return nil, fmt.Errorf("tablet returned %s and %d answers for %d deletes", a.Status, len(a.Keys), len(sent))
	}
	var done Counts
	for i, k := range a.Keys {
		switch {
		case k.Status.Refused():
			left = append(left, sent[i])
		case k.Status == tablet.NotDue:
			err = errEarly
		case k.Status != tablet.StatusOK:
		case sent[i].Expiry.Role == tablet.RoleCurrent:
			done.Objects++
		case k.Marker:
			done.Markers++
		default:
			done.Versions++
		}
	}
	j.w.report.add(done)
	return left, err
}

// send sends an action in the generation of a record. It leaves Command.Versioned false, so that a full disk accepts markers:
// they are the first step towards free space.
func (j *job) send(ctx context.Context, rec *tablet.Record, key string, observed int64, action tablet.Action) (tablet.Answer, error) {
	cmd := tablet.Command{Bucket: j.bucket, BucketGen: rec.Generation, Key: key, ObservedTime: observed, Account: rec.Owner, Action: action}
	a, err := j.w.command(ctx, cmd)
	if err == nil && a.Status == tablet.RefusedBucket && a.Bucket != nil && a.Bucket.Generation < rec.Generation {
		// A gateway has changed the record, and may have stopped before it reached this tablet.
		update := cmd
		update.Action = &tablet.SetBucket{Row: rec.Row()}
		if _, err = j.w.command(ctx, update); err == nil {
			a, err = j.w.command(ctx, cmd)
		}
	}
	if err == nil && a.Status == tablet.RefusedBucket {
		err = errGone
	}
	return a, err
}
