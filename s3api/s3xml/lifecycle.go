package s3xml

import (
	"io"
	"strconv"
	"strings"
	"time"

	"catena/chain/lifecycle"
	"catena/s3api/s3err"
)

// DecodeLifecycle decodes the body of PutBucketLifecycleConfiguration. The caller must give each rule an ID and validate the
// result. Errors are those of DecodeDelete, InvalidArgument for a number or date out of range, and NotImplemented for a transition
// to another class than STANDARD_IA.
func DecodeLifecycle(r io.Reader) (*lifecycle.Config, error) {
	c := &lifecycle.Config{}
	err := document(r, "LifecycleConfiguration", func(s *scanner) error {
		return s.children(func(name string) error {
			if name != "Rule" {
				return malformed("unknown element " + name)
			}
			if len(c.Rules) == lifecycle.MaxRules {
				return malformed("more than 1000 rules")
			}
			c.Rules = append(c.Rules, lifecycle.Rule{})
			return decodeRule(s, &c.Rules[len(c.Rules)-1])
		})
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// elementReaders maps each allowed child of an element to a function that consumes it.
type elementReaders map[string]func() error

// readAll reads the children of the current element, and returns their names. Only tags and transitions may be repeated.
func (e elementReaders) readAll(s *scanner) (seen map[string]bool, err error) {
	seen = map[string]bool{}
	return seen, s.children(func(name string) error {
		if e[name] == nil || seen[name] && name != "Tag" && !strings.HasSuffix(name, "Transition") {
			return malformed("unknown or repeated element " + name)
		}
		seen[name] = true
		return e[name]()
	})
}

// reader returns a function that reads the children of an element, and requires those with the given names.
func (e elementReaders) reader(s *scanner, required ...string) func() error {
	return func() error {
		seen, err := e.readAll(s)
		for _, name := range required {
			if err == nil && !seen[name] {
				err = malformed("missing element " + name)
			}
		}
		return err
	}
}

func decodeRule(s *scanner, r *lifecycle.Rule) error {
	filter := filterReaders(s, &r.Filter)
	filter["And"] = func() error {
		r.And = &lifecycle.Filter{}
		return filterReaders(s, r.And).reader(s)()
	}
	var status string
	seen, err := elementReaders{
		"ID": s.textInto(&r.ID), "Status": s.textInto(&status), "Prefix": filter["Prefix"], "Filter": filter.reader(s),
		"Expiration": elementReaders{
			"Days": s.countInto("Days", &r.Days), "Date": s.dateInto(&r.Date), "ExpiredObjectDeleteMarker": s.boolInto(&r.ExpiredMarkers),
		}.reader(s),
		"NoncurrentVersionExpiration": elementReaders{
			"NoncurrentDays":          s.countInto("NoncurrentDays", &r.NoncurrentDays),
			"NewerNoncurrentVersions": s.countInto("NewerNoncurrentVersions", &r.NewerNoncurrent),
		}.reader(s, "NoncurrentDays"),
		"AbortIncompleteMultipartUpload": elementReaders{
			"DaysAfterInitiation": s.countInto("DaysAfterInitiation", &r.AbortDays),
		}.reader(s, "DaysAfterInitiation"),
		"Transition":                  s.transitionInto("Days", &r.Transition),
		"NoncurrentVersionTransition": s.transitionInto("NoncurrentDays", &r.NoncurrentTransition),
	}.readAll(s)
	r.Enabled, r.Legacy = status == "Enabled", seen["Prefix"]
	switch {
	case err != nil:
		return err
	case status != "Enabled" && status != "Disabled":
		return malformed("Status is neither Enabled nor Disabled")
	case seen["Prefix"] == seen["Filter"]:
		return malformed("a rule needs either a Prefix or a Filter")
	}
	return nil
}

func filterReaders(s *scanner, f *lifecycle.Filter) elementReaders {
	return elementReaders{
		"Prefix": func() error {
			f.Prefix = new(string)
			return s.textInto(f.Prefix)()
		},
		"Tag": func() error {
			if len(f.Tags) > lifecycle.MaxTags { // allow one extra tag, so that validation reports the limit
				return malformed("too many tags")
			}
			f.Tags = append(f.Tags, lifecycle.Tag{})
			t := &f.Tags[len(f.Tags)-1]
			return elementReaders{"Key": s.textInto(&t.Key), "Value": s.textInto(&t.Value)}.reader(s, "Key")()
		},
		"ObjectSizeGreaterThan": s.sizeInto(&f.LargerThan),
		"ObjectSizeLessThan":    s.sizeInto(&f.SmallerThan),
	}
}

// transitionClass is the only class to which a rule can move versions.
const transitionClass = "STANDARD_IA"

// transitionInto returns a function that reads a transition whose age is in the element daysName. Validation refuses the elements
// of the other kind of transition. The age defaults to 0 days, because minio-go omits a zero.
func (s *scanner) transitionInto(daysName string, dst **lifecycle.Transition) func() error {
	return func() error {
		t := &lifecycle.Transition{}
		var class string
		seen, err := elementReaders{
			"StorageClass": s.textInto(&class), "Date": s.dateInto(&t.Date),
			"NewerNoncurrentVersions": s.countInto("NewerNoncurrentVersions", &t.NewerNoncurrent),
			daysName:                  s.numberInto(daysName, &t.Days),
		}.readAll(s)
		switch {
		case err != nil:
			return err
		case seen["StorageClass"] && class != transitionClass:
			return s3err.NewMessage(s3err.NotImplemented, "Lifecycle transitions are implemented only to the storage class "+transitionClass+".")
		case !seen["StorageClass"] || seen[daysName] && seen["Date"]:
			return malformed("a transition needs a StorageClass, and cannot have both " + daysName + " and a Date")
		case *dst != nil:
			return s3err.NewMessage(s3err.InvalidRequest, "The transitions of a rule must have different storage classes.")
		}
		*dst = t
		return nil
	}
}

func (s *scanner) textInto(dst *string) func() error {
	return func() (err error) {
		*dst, err = s.text()
		return err
	}
}

// textParser returns a function that passes the text of an element to parse, without surrounding white space.
func (s *scanner) textParser(parse func(text string) error) func() error {
	return func() error {
		text, err := s.text()
		if err != nil {
			return err
		}
		return parse(strings.TrimSpace(text))
	}
}

// numberInto returns a function that reads a number of 32 bits.
func (s *scanner) numberInto(name string, dst *int64) func() error {
	return s.textParser(func(text string) (err error) {
		if *dst, err = strconv.ParseInt(text, 10, 32); err != nil {
			return malformed(name + " is not a number")
		}
		return nil
	})
}

// countInto is like numberInto for a positive number.
func (s *scanner) countInto(name string, dst *int64) func() error {
	return func() error {
		err := s.numberInto(name, dst)()
		if err == nil && *dst <= 0 {
			return s3err.InvalidArg(name, strconv.FormatInt(*dst, 10), "'"+name+"' must be a positive integer")
		}
		return err
	}
}

func (s *scanner) sizeInto(dst **int64) func() error {
	return s.textParser(func(text string) error {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return malformed("a size is not a number")
		}
		*dst = &n
		return nil
	})
}

func (s *scanner) boolInto(dst **bool) func() error {
	return s.textParser(func(text string) error {
		b, err := parseBool(text)
		*dst = &b
		return err
	})
}

// dateInto returns a function that reads a date, which must be midnight UTC and after 1970-01-01.
func (s *scanner) dateInto(dst *int64) func() error {
	return s.textParser(func(text string) error {
		t, ok := parseTime(text)
		if !ok {
			return malformed("Date is not a time")
		}
		if *dst = t.UnixMilli(); *dst <= 0 || !t.Equal(t.Truncate(24*time.Hour)) {
			return s3err.InvalidArg("Date", text, "'Date' must be at midnight GMT, after 1970-01-01")
		}
		return nil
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
	if r.NoncurrentDays > 0 {
		d.open("NoncurrentVersionExpiration")
		d.num("NoncurrentDays", r.NoncurrentDays)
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
