package buckets

import (
	"fmt"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/console/web"
	"catena/s3api/bucketsetting"
	"catena/s3api/s3xml"
)

const enabled = "Enabled"

type settingsPage struct {
	sizedBucket
	Public     publicAccess
	Versioning setting[s3xml.VersioningConfiguration]
	Lock       setting[s3xml.ObjectLockConfiguration]
	Encryption setting[s3xml.BucketEncryption]
	Cards      []card
	// Quota is nil if it is not shown.
	Quota *quota
	// Space is nil unless the user manages the cluster.
	Space *space
}

func showSettings(b bucket) error {
	p := settingsPage{Versioning: b.versioning(), Cards: cards}
	if err := p.Versioning.Err; err != nil && !web.IsDenied(err) {
		return err
	}
	p.Public, p.Lock = b.publicAccess(), b.lock()
	p.sizedBucket, p.Encryption = b.withSize(), b.encryption()
	p.Quota, p.Space = b.shownQuota(), b.space()
	return b.Render("bucket", p)
}

func (b bucket) versioning() setting[s3xml.VersioningConfiguration] {
	return read(b, bucketsetting.Versioning, s3xml.DecodeVersioningConfiguration)
}

func setVersioning(b bucket) error {
	config, message := &s3xml.VersioningConfiguration{Status: b.FormValue("status")}, "The bucket now keeps versions."
	if config.Status != enabled {
		if message = "Suspended versioning."; !b.Confirmed() {
			return b.Confirm(web.Confirmation{
				Title: "Suspend versioning of " + b.Name + "?", Text: "The versions that were written with versioning stay. You will lose:",
				Lost:   []string{"Other objects, as soon as they are overwritten or deleted", "The ability to restore the bucket to a moment after this one"},
				Action: "Suspend versioning", Back: b.settingsURL(),
			})
		}
	}
	if err := b.write(bucketsetting.Versioning, nil, config.AppendXML(nil)); err != nil {
		return err
	}
	return b.done(message)
}

func (b bucket) lock() setting[s3xml.ObjectLockConfiguration] {
	return read(b, bucketsetting.ObjectLock, s3xml.DecodeObjectLockConfiguration)
}

func setLock(b bucket) error {
	config := s3xml.ObjectLockConfiguration{Mode: b.FormValue("mode")}
	ask := web.Confirmation{
		Title: "Lock versions in " + b.Name + "?", Text: "New versions are protected only if a client asks for it. Existing versions keep their retention.",
		Action: "Apply object lock", Back: b.settingsURL(),
	}
	if !b.lock().IsSet {
		ask.Lost = []string{"The ability to turn object lock off, or to suspend versioning"}
	}
	if config.Mode != "" {
		n, err := b.number("period", "Retention period", 1)
		if err != nil {
			return err
		} else if n == nil {
			return invalid("A default retention needs a period.")
		}
		period := days(*n)
		if config.Days = int(*n); b.FormValue("unit") == "years" {
			config.Days, config.Years, period = 0, int(*n), phrase.CountOf(int(*n), "year")
		}
		ask.Text = fmt.Sprintf("Each new version is protected for %s. Existing versions keep their retention.", period)
		if config.Mode == "COMPLIANCE" {
			ask.Phrase, ask.Lost = b.Name, append(ask.Lost, "Any way to remove a new version for "+period+", even for the root, and even if the disks are full")
		}
	}
	if ask.Safe = len(ask.Lost) == 0; !ask.Safe {
		ask.Text += " You will lose:"
	}
	if !b.Confirmed() {
		return b.Confirm(ask)
	}
	if err := b.write(bucketsetting.ObjectLock, nil, config.AppendXML(nil)); err != nil {
		return err
	}
	return b.done("Saved the object lock.")
}
