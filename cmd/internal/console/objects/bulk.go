package objects

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"catena/cmd/internal/console/web"
)

// roundTime is how long one request works on a selection. The browser then shows the progress, and asks for the next round.
var roundTime = 3 * time.Second

// maxRefusals is how many refused keys a result names.
const maxRefusals = 10

// bulk is an action on a selection.
type bulk struct {
	// verb and noun describe what is done, as in "Deleted 3 objects".
	verb, noun  string
	hasVersions bool
	// step is how many entries are handled between two looks at the clock. The default is maxBatch.
	step               int
	bypassesGovernance bool

	progress
	deadline time.Time
}

// progress is what a round passes to the next one, through the browser. Losing it is harmless, because each action can be repeated.
type progress struct {
	Done, Refused int64
	// Refusals has the first ones. The action goes on, because each may apply to only one key.
	Refusals []string
	// After is the last key that has been handled, or added to Large.
	After string
	// Large has the copies that can take several rounds.
	Large []partCopy
}

// refusal is a reason to leave one key as it is.
type refusal string

func (r refusal) Error() string { return string(r) }

// note records the result for one key. It returns the errors that end the action.
func (b *bulk) note(key string, err error) error {
	if err == nil {
		b.Done++
		return nil
	}
	isDenied := web.IsDenied(err) || web.Code(err) == "AccessDenied" // the results of a batch have no status
	if !isDenied && !errors.As(err, new(refusal)) {
		return err
	}
	b.Refused++
	if len(b.Refusals) < maxRefusals {
		b.Refusals = append(b.Refusals, web.Visible(key)+": "+web.Message(err))
	}
	return nil
}

// run performs one round in a folder, and responds.
func (b *bulk) run(r *web.Request, in folder, round func() error) error {
	if err := b.resume(r); err != nil {
		return err
	}
	err := round()
	return b.respond(r, in.URL("objects"), err)
}

// resume begins a round.
func (b *bulk) resume(r *web.Request) error {
	b.deadline = time.Now().Add(roundTime)
	err := json.Unmarshal([]byte(cmp.Or(r.PostFormValue("progress"), "{}")), &b.progress)
	if err != nil {
		return web.Errorf(http.StatusBadRequest, "The progress of this action cannot be read. Start it again.")
	}
	return nil
}

func (b *bulk) isLate() bool { return time.Now().After(b.deadline) }

// walk returns errEnough at the end of the round. That is never between two versions of a key, or before any progress.
func (b *bulk) walk(r *web.Request, s selection, act func(*web.Request, []entry) error) error {
	start := b.After
	return s.walk(r, b.hasVersions, start, func(batch []entry) error {
		for len(batch) > 0 {
			n := min(len(batch), cmp.Or(b.step, maxBatch))
			nextKey := slices.IndexFunc(batch, func(e entry) bool { return e.Key != b.After })
			if b.After != start && b.isLate() && nextKey >= 0 {
				n = nextKey
			}
			if n == 0 {
				return errEnough
			}
			b.After = batch[n-1].Key
			if err := act(r, batch[:n]); err != nil {
				return err
			}
			batch = batch[n:]
		}
		return nil
	})
}

func (b *bulk) summary() string { return b.verb + " " + web.Plural(b.Done, b.noun) }

// respond shows the result of a round that has ended with err.
func (b *bulk) respond(r *web.Request, back string, err error) error {
	switch {
	case errors.Is(err, errEnough):
		state, err := json.Marshal(b.progress)
		if err != nil {
			return err
		}
		r.PostForm.Set("progress", string(state))
		return r.Render("progress", map[string]any{"Summary": b.summary(), "Large": b.Large, "Fields": r.PostForm, "Back": back})
	case err != nil:
		return fmt.Errorf("%s, then stopped. %w", b.summary(), err)
	case b.Refused > 0:
		return web.Errorf(http.StatusForbidden, "%s. The rest was refused, starting with %s\nThat leaves %s.",
			b.summary(), strings.Join(b.Refusals, "\n"), web.Plural(b.Refused, b.noun))
	}
	return r.Done(back, b.summary()+".")
}

func (b *bulk) delete(r *web.Request, batch []entry) (err error) {
	for _, res := range b.remove(r, batch) {
		err = cmp.Or(err, b.note(res.ObjectName, res.Err))
	}
	return err
}

// remove deletes entries, and returns the result for each.
func (b *bulk) remove(r *web.Request, batch []entry) (results []minio.RemoveObjectResult) {
	if len(batch) == 0 {
		return nil
	}
	keys := make(chan minio.ObjectInfo, len(batch))
	for _, e := range batch {
		keys <- minio.ObjectInfo{Key: e.Key, VersionID: e.Version}
	}
	close(keys)
	for res := range r.S3().RemoveObjectsWithResult(r.Context(), batch[0].Bucket, keys, minio.RemoveObjectsOptions{GovernanceBypass: b.bypassesGovernance}) {
		res.ObjectName = cmp.Or(res.ObjectName, batch[0].Key)
		results = append(results, res)
	}
	return results
}

// deleteEffects describes a deletion for each result of versioning.
var deleteEffects = map[string]string{
	"":                "This bucket keeps no versions, so this cannot be undone. You will lose:",
	minio.Enabled:     "This bucket keeps versions, so you can undo this under “Show deleted”, until a lifecycle rule removes them.",
	minio.Suspended:   "Versioning is suspended. What was written without versioning is lost; other versions stay.",
	versioningUnknown: "This cannot be undone, unless the bucket keeps versions. You will lose:",
}

func deleteSelection(r *web.Request, s selection) error {
	b := &bulk{verb: "Deleted", noun: "object"}
	if r.Confirmed() {
		return b.run(r, s.folder, func() error { return b.walk(r, s, b.delete) })
	}
	lost, err := s.describe(r, false)
	if err != nil {
		return err
	}
	state := versioning(r, s.Bucket)
	return r.Confirm(web.Confirmation{
		Title: "Delete " + s.title() + "?", Text: deleteEffects[state], Lost: lost, Safe: state == minio.Enabled, Action: "Delete", Back: s.URL("objects"),
	})
}

// undeleteWarnings returns what an undelete does besides undoing the last deletion.
func undeleteWarnings(r *web.Request, s selection) (warnings []string) {
	if countFolders(s.items) > 0 {
		warnings = append(warnings, "In a folder, every deleted object that still has a version comes back, however long ago it was deleted.")
	}
	if versioning(r, s.Bucket) == minio.Suspended {
		warnings = append(warnings, "Versioning is suspended. Without the permission s3:DeleteObjectVersion, a copy of each object replaces "+nullVersion+".")
	}
	return warnings
}

func undeleteSelection(r *web.Request, s selection) error {
	if warnings := undeleteWarnings(r, s); len(warnings) > 0 && !r.Confirmed() {
		return r.Confirm(web.Confirmation{Title: "Undelete " + s.title() + "?", Lost: warnings, Action: "Undelete", Back: s.URL("objects")})
	}
	b := &bulk{verb: "Undeleted", noun: "object", hasVersions: true}
	var markers []entry // above the newest version of the current key
	undeleteBatch := func(r *web.Request, batch []entry) error {
		for _, e := range batch {
			if len(markers) > 0 && markers[0].Key != e.Key {
				markers = nil
			}
			switch {
			case e.IsMarker && (e.IsLatest || len(markers) > 0):
				markers = append(markers, e)
			case len(markers) > 0:
				if err := b.note(e.Key, undelete(r, e.object, markers)); err != nil {
					return err
				}
				markers = nil
			}
		}
		return nil
	}
	return b.run(r, s.folder, func() error { return b.walk(r, s, undeleteBatch) })
}

// undelete removes the delete markers above a version. A user who may not do that gets a copy of the version on top of them.
func undelete(r *web.Request, version object, markers []entry) error {
	if !version.allows(r, "s3:DeleteObjectVersion") {
		return version.copyToCurrent(r, http.Header{"If-None-Match": {"*"}})
	}
	for _, m := range markers {
		if err := m.delete(r); err != nil {
			return err
		}
	}
	return nil
}
