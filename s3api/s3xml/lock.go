package s3xml

import (
	"errors"
	"io"
	"strconv"
	"time"

	"catena/chain/tablet"
	"catena/s3api/s3err"
)

// ObjectLockConfiguration is the configuration of a bucket with object lock.
type ObjectLockConfiguration struct {
	// Mode is GOVERNANCE, COMPLIANCE, or empty if there is no default retention. With a mode, exactly one of Days and Years is set.
	Mode        string
	Days, Years int
}

// Retention is the retention of a version. The zero value means none.
type Retention struct {
	Mode  string // GOVERNANCE or COMPLIANCE
	Until time.Time
}

// LegalHold is the legal hold of a version.
type LegalHold struct {
	Status string // ON or OFF
}

// DecodeVersioningConfiguration decodes the body of PutBucketVersioning. Errors are those of DecodeDelete.
func DecodeVersioningConfiguration(r io.Reader) (x VersioningConfiguration, err error) {
	var mfa string
	err = document(r, "VersioningConfiguration", group(
		optional("Status", oneOf(&x.Status, "", "Enabled", "Suspended")),
		optional("MfaDelete", oneOf(&mfa, "", "Enabled", "Disabled")),
		optional("ExcludeFolders", turnedOff()),
	))
	x.MFADelete = mfa == "Enabled"
	return x, err
}

// turnedOff reads the switch for an extension of MinIO, which must be false.
func turnedOff() reader {
	var isOn bool
	return boolean(&isOn).then(func() error {
		if isOn {
			return errors.New("this extension of MinIO is not implemented; remove the element")
		}
		return nil
	})
}

// DecodeObjectLockConfiguration decodes the body of PutObjectLockConfiguration. Errors are those of DecodeDelete, and
// InvalidRetentionPeriod.
func DecodeObjectLockConfiguration(r io.Reader) (x ObjectLockConfiguration, err error) {
	retention := group(
		required("Mode", oneOf(&x.Mode, "GOVERNANCE", "COMPLIANCE")),
		optional("Days", period(&x.Days, tablet.MaxRetentionDays)), optional("Years", period(&x.Years, tablet.MaxRetentionYears)),
	).then(func() error {
		if (x.Days == 0) == (x.Years == 0) {
			return errors.New("want exactly one of Days and Years")
		}
		return nil
	})
	err = document(r, "ObjectLockConfiguration", group(
		required("ObjectLockEnabled", oneOf(new(string), "Enabled")), optional("Rule", group(required("DefaultRetention", retention))),
	))
	return x, err
}

// period reads a number from 1 to limit, or an empty text.
func period(dst *int, limit int) reader {
	return value(func(text string) (err error) {
		if text == "" {
			return nil
		}
		if *dst, err = strconv.Atoi(text); err != nil {
			return unwanted("an integer", text)
		}
		if *dst < 1 || *dst > limit {
			return s3err.New(s3err.InvalidRetentionPeriod)
		}
		return nil
	})
}

// DecodeRetention decodes the body of PutObjectRetention. Errors are those of DecodeDelete.
func DecodeRetention(r io.Reader) (x Retention, err error) {
	var hasDate bool
	err = document(r, "Retention", group(
		optional("Mode", oneOf(&x.Mode, "", "GOVERNANCE", "COMPLIANCE")),
		optional("RetainUntilDate", value(func(text string) (err error) {
			if hasDate = text != ""; hasDate {
				x.Until, err = parseTime(text)
			}
			return err
		})),
	).then(func() error {
		if hasDate != (x.Mode != "") {
			return errors.New("want both Mode and RetainUntilDate, or neither to remove the retention")
		}
		return nil
	}))
	return x, err
}

// DecodeLegalHold decodes the body of PutObjectLegalHold. Errors are those of DecodeDelete.
func DecodeLegalHold(r io.Reader) (x LegalHold, err error) {
	err = document(r, "LegalHold", group(required("Status", oneOf(&x.Status, "ON", "OFF"))))
	return x, err
}

// AppendXML appends the ObjectLockConfiguration document.
func (x ObjectLockConfiguration) AppendXML(dst []byte) []byte {
	const root = "ObjectLockConfiguration"
	d := begin(dst, root)
	d.text("ObjectLockEnabled", "Enabled")
	if x.Mode == "" {
		return d.end(root)
	}
	d.open("Rule")
	d.open("DefaultRetention")
	d.text("Mode", x.Mode)
	if x.Days > 0 {
		d.num("Days", int64(x.Days))
	} else {
		d.num("Years", int64(x.Years))
	}
	d.close("DefaultRetention")
	d.close("Rule")
	return d.end(root)
}

// AppendXML appends the Retention document.
func (x Retention) AppendXML(dst []byte) []byte {
	d := begin(dst, "Retention")
	d.text("Mode", x.Mode)
	d.time("RetainUntilDate", x.Until)
	return d.end("Retention")
}

// AppendXML appends the LegalHold document.
func (x LegalHold) AppendXML(dst []byte) []byte {
	d := begin(dst, "LegalHold")
	d.text("Status", x.Status)
	return d.end("LegalHold")
}
