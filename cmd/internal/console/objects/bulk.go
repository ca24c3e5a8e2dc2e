package objects

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/minio/minio-go/v7"

	"catena/cmd/internal/console/web"
)

// roundTime is how long one request works on a selection. The browser then shows the progress, and asks for the next round.
var roundTime = 10 * time.Second

// bulk is an action on a selection. Each round starts at the beginning, and finds only what is left to do.
type bulk struct {
	// verb and noun describe what is done, as in "Deleted 3 objects".
	verb, noun  string
	hasVersions bool

	done int64
	// refusal is the first one. The action goes on, because it may apply to only one key.
	refusal string
}

// note records the result for one key. It returns the errors that end the action.
func (b *bulk) note(key string, err error) error {
	switch {
	case err == nil:
		b.done++
	case web.Code(err) != "AccessDenied" && !web.IsDenied(err): // the results of a batch have no status
		return err
	case b.refusal == "":
		b.refusal = web.Visible(key) + ": " + web.Message(err)
	}
	return nil
}

func (b *bulk) run(r *web.Request, s selection, act func(*web.Request, []entry) error) error {
	b.done, _ = strconv.ParseInt(r.PostFormValue("done"), 10, 64) // 0 in the first round
	b.refusal = r.PostFormValue("refusal")
	began, before := time.Now(), b.done
	err := s.walk(r, b.hasVersions, func(batch []entry) error {
		if b.done > before && time.Since(began) > roundTime {
			return errEnough
		}
		return act(r, batch)
	})
	summary := b.verb + " " + web.Plural(b.done, b.noun)
	switch {
	case err == errEnough:
		r.PostForm.Set("done", strconv.FormatInt(b.done, 10))
		if !b.hasVersions { // these came first, and a repetition would add delete markers
			r.PostForm.Del("object")
		}
		r.PostForm.Set("refusal", b.refusal)
		return r.Render("progress", map[string]any{"Summary": summary, "Fields": r.PostForm, "Back": s.URL("objects")})
	case err != nil:
		return fmt.Errorf("%s, then stopped. %w", summary, err)
	case b.refusal != "":
		return web.Errorf(http.StatusForbidden, "%s. The rest was refused, starting with %s", summary, b.refusal)
	}
	return r.Done(s.URL("objects"), summary+".")
}

func (b *bulk) delete(r *web.Request, batch []entry) (err error) {
	if len(batch) == 0 {
		return nil
	}
	keys := make(chan minio.ObjectInfo, len(batch))
	for _, e := range batch {
		keys <- minio.ObjectInfo{Key: e.Key, VersionID: e.Version}
	}
	close(keys)
	for res := range r.S3().RemoveObjectsWithResult(r.Context(), batch[0].Bucket, keys, minio.RemoveObjectsOptions{}) {
		err = cmp.Or(err, b.note(cmp.Or(res.ObjectName, batch[0].Key), res.Err))
	}
	return err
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
		return b.run(r, s, b.delete)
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

func purgeSelection(r *web.Request, s selection) error {
	b := &bulk{verb: "Deleted", noun: "version", hasVersions: true}
	if r.Confirmed() {
		return b.run(r, s, b.delete)
	}
	lost, err := s.describe(r, true)
	if err != nil {
		return err
	}
	return r.Confirm(web.Confirmation{
		Title: "Delete all versions of " + s.title() + "?", Text: "This includes the current versions, and cannot be undone. You will lose:", Lost: lost,
		Action: "Delete all versions", Phrase: "delete", Back: s.URL("objects"),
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
	return b.run(r, s, func(r *web.Request, batch []entry) error {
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
	})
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
