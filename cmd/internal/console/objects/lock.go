package objects

import (
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"

	"catena/cmd/internal/console/web"
	"catena/s3api/bucketsetting"
)

// lock is what protects a version from deletion.
type lock struct {
	// Mode is empty without a retention, and after its end.
	Mode   string
	Until  time.Time
	IsHeld bool
}

// readLock returns nil if the bucket has no object lock, or the user may not know.
func readLock(r *web.Request, o object, h *head) *lock {
	l := &lock{IsHeld: h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"}
	if until, err := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date")); err == nil && until.After(time.Now()) {
		l.Mode, l.Until = h.Get("X-Amz-Object-Lock-Mode"), until
	}
	if h.Get("X-Amz-Version-Id") == "" || !o.allows(r, "s3:GetObjectRetention") && !o.allows(r, "s3:GetObjectLegalHold") {
		return nil
	}
	if *l == (lock{}) && r.Allows(bucketsetting.ObjectLock.GetAction, o.Bucket) {
		if _, _, _, _, err := r.S3().GetObjectLockConfig(r.Context(), o.Bucket); web.Status(err) == http.StatusNotFound {
			return nil
		}
	}
	return l
}

// shownVersion returns the version that the form was for. A lock must not fall on one that was written since.
func shownVersion(r *web.Request) string { return r.PostFormValue("shown") }

func saveRetention(r *web.Request, o object) error {
	options := minio.PutObjectRetentionOptions{VersionID: shownVersion(r), GovernanceBypass: r.PostForm.Has("bypass")}
	if mode := minio.RetentionMode(r.PostFormValue("mode")); mode != "" {
		day, err := time.Parse(time.DateOnly, r.PostFormValue("until"))
		until := day.Add(24*time.Hour - time.Second)
		if err != nil || until.Before(time.Now()) {
			return web.Errorf(http.StatusBadRequest, "Give the last day of the retention. It cannot be in the past.")
		}
		if mode == minio.Compliance && !r.Confirmed() {
			return r.Confirm(web.Confirmation{
				Title: "Lock " + o.Name() + " for compliance?", TimeIntro: "The retention ends on", Time: until,
				Text: "Until then, not even root will be able to:",
				Lost: []string{"delete this version, or its bucket", "shorten or remove the retention"}, Action: "Lock", Back: o.URL("object"),
			})
		}
		options.Mode, options.RetainUntilDate = &mode, &until
	}
	if err := r.S3().PutObjectRetention(r.Context(), o.Bucket, o.Key, options); err != nil {
		return err
	}
	return r.Done(o.URL("object"), "Saved the retention.")
}

func saveHold(r *web.Request, o object) error {
	status := minio.LegalHoldStatus(r.PostFormValue("hold"))
	if err := r.S3().PutObjectLegalHold(r.Context(), o.Bucket, o.Key, minio.PutObjectLegalHoldOptions{VersionID: shownVersion(r), Status: &status}); err != nil {
		return err
	}
	return r.Done(o.URL("object"), "Saved the legal hold.")
}
