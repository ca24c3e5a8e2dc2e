package objects

import (
	"net/http"

	"catena/cmd/internal/console/web"
	"catena/s3api/bucketsetting"
)

// emptying is the deletion of all that a bucket contains.
type emptying struct {
	folder
	// These say what is deleted besides the current objects.
	HasVersions, HasUploads bool
	// MayLeaveVersions is set if the user may neither delete versions nor learn whether there are any.
	MayLeaveVersions bool
}

// planEmptying refuses a user who is known to be able only to hide the objects under delete markers.
func planEmptying(r *web.Request, bucket string) (emptying, error) {
	e := emptying{folder: folder{Bucket: bucket}}
	sample, state := e.entry().sample(), versioning(r, bucket)
	e.HasVersions = state != "" && e.allowsListing(r, "s3:ListBucketVersions") && sample.allows(r, "s3:DeleteObjectVersion")
	e.HasUploads = e.allowsListing(r, listUploadsAction) && sample.allows(r, abortAction)
	e.MayLeaveVersions = state != "" && !e.HasVersions
	switch {
	case e.MayLeaveVersions && state != versioningUnknown:
		return e, web.Errorf(http.StatusForbidden, "This bucket has versions. Emptying it needs the permissions s3:ListBucketVersions and s3:DeleteObjectVersion.")
	case !e.HasVersions && !sample.allows(r, "s3:DeleteObject"):
		return e, web.Errorf(http.StatusForbidden, "Emptying this bucket needs the permission s3:DeleteObject.")
	}
	return e, nil
}

func showEmpty(r *web.Request, f folder) error {
	e, err := planEmptying(r, f.Bucket)
	if err != nil {
		return err
	}
	content, err := e.entry().describe(r, "The whole content,", e.HasVersions)
	if err != nil {
		return err
	}
	return r.Render("empty", map[string]any{
		"Plan": e, "Content": content, "HasLocks": hasLocks(r, e.Bucket), "MayBypass": e.entry().sample().allows(r, "s3:BypassGovernanceRetention"),
	})
}

// hasLocks reports whether the bucket is known to have object lock.
func hasLocks(r *web.Request, bucket string) bool {
	if versioning(r, bucket) == "" || !r.Allows(bucketsetting.ObjectLock.GetAction, bucket) {
		return false
	}
	_, _, _, _, err := r.S3().GetObjectLockConfig(r.Context(), bucket)
	return err == nil
}

func emptyBucket(r *web.Request, f folder) error {
	e, err := planEmptying(r, f.Bucket)
	if err != nil {
		return err
	}
	if r.PostFormValue("phrase") != e.Bucket {
		return web.Errorf(http.StatusBadRequest, "What you typed does not match, so nothing was changed.")
	}
	b := &bulk{verb: "Deleted", noun: "object", hasVersions: e.HasVersions, bypassesGovernance: r.PostForm.Has("bypass")}
	if e.HasVersions {
		b.noun = "version"
	}
	return b.run(r, e.folder, func() error { return e.delete(r, b) })
}

// delete performs one round.
func (e emptying) delete(r *web.Request, b *bulk) error {
	if e.HasUploads && b.After == "" { // first, so that none is completed behind the walk
		if _, err := e.abortUploads(r); err != nil {
			return err
		}
	}
	all := selection{folder: e.folder, items: []entry{e.entry()}}
	var err error
	if e.HasVersions {
		err = b.purge(r, all)
	} else {
		err = b.walk(r, all, b.delete)
	}
	if err != nil || b.Refused > 0 {
		return err
	}
	hasKeys, err := e.hasKeys(r, e.HasVersions)
	if hasKeys {
		return web.Errorf(http.StatusConflict, "The bucket is not empty yet. If a client still writes to it, stop that client. Then try again.")
	}
	return err
}
