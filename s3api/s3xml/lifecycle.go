package s3xml

import (
	"cmp"
	"errors"
	"io"
	"strconv"
	"time"

	"catena/chain/lifecycle"
	"catena/s3api/s3err"
)

// DecodeLifecycle decodes the body of PutBucketLifecycleConfiguration and validates each rule. The caller must give each rule a
// unique ID. Errors are those of DecodeDelete, InvalidArgument for a value out of range, InvalidRequest for elements that make no
// sense together, and NotImplemented for a transition to another class than STANDARD_IA.
//
// Rules delete data. So an unknown element or an empty condition is an error, although MinIO ignores them.
func DecodeLifecycle(r io.Reader) (*lifecycle.Config, error) {
	c := &lifecycle.Config{}
	if err := document(r, "LifecycleConfiguration", group(list("Rule", 1, lifecycle.MaxRules, &c.Rules, lifecycleRule))); err != nil {
		return nil, err
	}
	return c, nil
}

func lifecycleRule(r *lifecycle.Rule) reader {
	var status string
	var prefix *string
	var filter *lifecycle.Filter
	return group(
		optional("ID", verbatim(&r.ID)),
		required("Status", oneOf(&status, "Enabled", "Disabled")),
		optional("Prefix", allocated(&prefix, verbatim)),
		optional("Filter", allocated(&filter, func(f *lifecycle.Filter) reader {
			and := allocated(&r.And, func(f *lifecycle.Filter) reader { return group(conditions(f)...) })
			return group(append(conditions(f), optional("And", and))...)
		})),
		optional("Expiration", group(
			optional("Days", days("Days", &r.Days)), optional("Date", midnight(&r.Date)),
			optional("ExpiredObjectDeleteMarker", allocated(&r.ExpiredMarkers, boolean)), optional("ExpiredObjectAllVersions", turnedOff()),
		)),
		optional("NoncurrentVersionExpiration", group(
			optional("NoncurrentDays", days("NoncurrentDays", &r.NoncurrentDays)), optional("NewerNoncurrentVersions", integer(&r.NewerNoncurrent, 32)),
		).then(func() error {
			if r.NoncurrentDays == 0 && r.NewerNoncurrent == 0 {
				return errors.New("want NoncurrentDays, or NewerNoncurrentVersions of at least 1")
			}
			return nil
		})),
		optional("AbortIncompleteMultipartUpload", group(required("DaysAfterInitiation", days("DaysAfterInitiation", &r.AbortDays)))),
		transition("Transition", "Days", &r.Transition), transition("NoncurrentVersionTransition", "NoncurrentDays", &r.NoncurrentTransition),
	).then(func() error {
		r.Enabled = status == "Enabled"
		return cmp.Or(setFilter(r, prefix, filter), validateRule(*r))
	})
}

// setFilter sets the filter from the elements Prefix and Filter, which are nil if absent. A rule with neither applies to all keys.
// Some SDKs send both, and leave one empty.
func setFilter(r *lifecycle.Rule, prefix *string, f *lifecycle.Filter) error {
	switch {
	case f != nil && (prefix == nil || *prefix == ""):
		r.Filter = *f
	case f != nil && (r.And != nil || f.Tags != nil || f.LargerThan != nil || f.SmallerThan != nil || f.Prefix != nil && *f.Prefix != ""):
		return errors.New("a rule cannot have both a Prefix and a Filter; move the Prefix into the Filter")
	default:
		r.Legacy, r.Filter.Prefix = true, prefix
	}
	return nil
}

func validateRule(r lifecycle.Rule) error {
	r.ID = cmp.Or(r.ID, "unnamed")
	invalid, ok := errors.AsType[*lifecycle.Error]((&lifecycle.Config{Rules: []lifecycle.Rule{r}}).Validate())
	if !ok {
		return nil
	}
	code := map[lifecycle.ErrorKind]s3err.Code{
		lifecycle.Malformed: s3err.MalformedXML, lifecycle.BadValue: s3err.InvalidArgument, lifecycle.BadCombination: s3err.InvalidRequest,
	}[invalid.Kind]
	return s3err.NewMessage(code, invalid.Detail)
}

func conditions(f *lifecycle.Filter) []child {
	return []child{
		optional("Prefix", allocated(&f.Prefix, verbatim)),
		list("Tag", 0, lifecycle.MaxTags, &f.Tags, func(t *lifecycle.Tag) reader { return tag(&t.Key, &t.Value) }),
		optional("ObjectSizeGreaterThan", allocated(&f.LargerThan, integer64)),
		optional("ObjectSizeLessThan", allocated(&f.SmallerThan, integer64)),
	}
}

// transitionClass is the only class to which a rule can move versions.
const transitionClass = "STANDARD_IA"

// transition describes a transition whose age is in the element daysName. Validation refuses the elements of the other kind of
// transition. The age defaults to 0 days, because minio-go omits a zero.
func transition(name, daysName string, dst **lifecycle.Transition) child {
	var t lifecycle.Transition
	return child{name: name, max: unlimited, read: group(
		required("StorageClass", value(func(class string) error {
			if class != transitionClass {
				return s3err.NewMessage(s3err.NotImplemented, "Lifecycle transitions are implemented only to the storage class "+transitionClass+".")
			}
			return nil
		})),
		optional(daysName, integer(&t.Days, 32)), optional("Date", midnight(&t.Date)),
		optional("NewerNoncurrentVersions", integer(&t.NewerNoncurrent, 32)),
	).then(func() error {
		if *dst != nil {
			return s3err.NewMessage(s3err.InvalidRequest, "The transitions of a rule must have different storage classes.")
		}
		*dst = &t
		return nil
	})}
}

// days reads a positive number.
func days(name string, dst *int64) reader {
	return integer(dst, 32).then(func() error {
		if *dst <= 0 {
			return s3err.InvalidArg(name, strconv.FormatInt(*dst, 10), "'"+name+"' must be a positive integer")
		}
		return nil
	})
}

// midnight reads a date after 1970-01-01. It must be midnight UTC, so the time and the zone may be missing.
func midnight(dst *int64) reader {
	return value(func(text string) error {
		t, err := parseTime(text, time.DateOnly, "2006-01-02T15:04:05")
		if *dst = t.UnixMilli(); err == nil && (*dst <= 0 || !t.Equal(t.Truncate(24*time.Hour))) {
			return s3err.InvalidArg("Date", text, "'Date' must be at midnight GMT, after 1970-01-01")
		}
		return err
	})
}

// Lifecycle is the response to GetBucketLifecycleConfiguration.
type Lifecycle struct{ Rules []lifecycle.Rule }

// AppendXML appends the document to dst.
func (x *Lifecycle) AppendXML(dst []byte) []byte {
	d := begin(dst, "LifecycleConfiguration")
	for i := range x.Rules {
		r := &x.Rules[i]
		d.open("Rule")
		d.text("ID", r.ID)
		d.ruleFilter(r)
		if r.Enabled {
			d.text("Status", "Enabled")
		} else {
			d.text("Status", "Disabled")
		}
		d.ruleActions(r)
		d.close("Rule")
	}
	d.close("LifecycleConfiguration")
	return d.b
}

func (d *doc) ruleFilter(r *lifecycle.Rule) {
	if r.Legacy {
		d.conditions(&r.Filter)
		return
	}
	d.open("Filter")
	d.conditions(&r.Filter)
	if r.And != nil {
		d.open("And")
		d.conditions(r.And)
		d.close("And")
	}
	d.close("Filter")
}

func (d *doc) conditions(f *lifecycle.Filter) {
	if f.Prefix != nil {
		d.key("Prefix", *f.Prefix, false)
	}
	for _, t := range f.Tags {
		d.open("Tag")
		d.text("Key", t.Key)
		d.text("Value", t.Value)
		d.close("Tag")
	}
	if f.LargerThan != nil {
		d.num("ObjectSizeGreaterThan", *f.LargerThan)
	}
	if f.SmallerThan != nil {
		d.num("ObjectSizeLessThan", *f.SmallerThan)
	}
}

func (d *doc) ruleActions(r *lifecycle.Rule) {
	if r.Days > 0 || r.Date > 0 || r.ExpiredMarkers != nil {
		d.open("Expiration")
		if r.Date > 0 {
			d.time("Date", time.UnixMilli(r.Date))
		}
		d.numIfPositive("Days", r.Days)
		if r.ExpiredMarkers != nil {
			d.flag("ExpiredObjectDeleteMarker", *r.ExpiredMarkers)
		}
		d.close("Expiration")
	}
	d.transition("Transition", "Days", r.Transition)
	d.transition("NoncurrentVersionTransition", "NoncurrentDays", r.NoncurrentTransition)
	if r.NoncurrentDays > 0 || r.NewerNoncurrent > 0 {
		d.open("NoncurrentVersionExpiration")
		d.numIfPositive("NoncurrentDays", r.NoncurrentDays)
		d.numIfPositive("NewerNoncurrentVersions", r.NewerNoncurrent)
		d.close("NoncurrentVersionExpiration")
	}
	if r.AbortDays > 0 {
		d.open("AbortIncompleteMultipartUpload")
		d.num("DaysAfterInitiation", r.AbortDays)
		d.close("AbortIncompleteMultipartUpload")
	}
}

func (d *doc) transition(name, daysName string, t *lifecycle.Transition) {
	if t == nil {
		return
	}
	d.open(name)
	if t.Date > 0 {
		d.time("Date", time.UnixMilli(t.Date))
	} else {
		d.num(daysName, t.Days)
	}
	d.text("StorageClass", transitionClass)
	d.numIfPositive("NewerNoncurrentVersions", t.NewerNoncurrent)
	d.close(name)
}

// numIfPositive writes a number unless it is zero.
func (d *doc) numIfPositive(name string, n int64) {
	if n > 0 {
		d.num(name, n)
	}
}
