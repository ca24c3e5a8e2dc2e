package policy

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// Accept is Parse for a document that a client submits. It returns the text to store. bucket is the name of a
// BucketPolicy's bucket.
//
// Accept also takes the spellings of MinIO, and rewrites such a document to Amazon's grammar. So every release can parse
// what is stored. It refuses some mistakes that Parse must tolerate in stored policies.
func Accept(text string, kind Kind, bucket string) (stored string, p *Policy, err error) {
	text = strings.TrimPrefix(text, "\ufeff")
	doc, err := decodeDocument(text)
	if err != nil {
		return "", nil, err
	}
	original := doc.encode()
	doc.respell(kind)
	p, err = compile(doc, kind)
	if err == nil {
		err = p.checkNew(bucket)
	}
	if err != nil {
		return "", nil, withLine(text, err)
	}
	if respelled := doc.encode(); respelled != original {
		text = respelled
	}
	if len(text) > maxSize {
		return "", nil, errTooLarge
	}
	return text, p, nil
}

func (p *Policy) checkNew(bucket string) error {
	for i, st := range p.statements {
		for _, c := range st.conditions {
			if c.doubt != nil {
				return inStatement(i, c.at(c.doubt))
			}
		}
	}
	switch p.kind {
	case BucketPolicy:
		return p.CheckBucket(bucket)
	case TrustPolicy:
		return p.checkTrust()
	}
	return nil
}

// checkEpoch returns an error for digits that count as seconds, but were probably meant as a date or as milliseconds.
// A Deny with them would apply at the wrong time.
func checkEpoch(text string) error {
	if consistsOf(text, digits) && (len(text) == len("20300304") || len(text) >= len("203003041200")) && text[0] <= '2' {
		return errors.New("the date " + text[:min(len(text), 20)] + " would count as seconds since 1970: write it like 2030-03-04T12:00:00Z")
	}
	return nil
}

func (o object) encode() string {
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(o) // a decoded document can be encoded
	return strings.TrimSpace(b.String())
}

// statements returns those statements of a document that are objects.
func (o object) statements() (list []object) {
	for _, v := range asList(o["Statement"]) {
		if st, ok := v.(object); ok {
			list = append(list, st)
		}
	}
	return list
}

// respell rewrites what has one meaning, but is outside Amazon's grammar. It leaves everything else for compile to refuse.
func (o object) respell(kind Kind) {
	o.respellNames("Version", "Id", "Statement")
	sids := map[string]bool{}
	for _, st := range o.statements() {
		st.respellNames(statementElements...)
		for _, name := range []string{"Principal", "NotPrincipal"} {
			types, _ := st[name].(object)
			types.respellNames(principalElements...)
		}
		st.respellDates()
		if sid, _ := st["Sid"].(string); sid != "" && kind != BucketPolicy {
			if sids[sid] {
				delete(st, "Sid")
			}
			sids[sid] = true
		}
		switch kind {
		case IdentityPolicy:
			st.respellIdentity()
		case BucketPolicy:
			st.dropForeignActions()
		}
	}
}

// respellNames corrects the case of names, and removes elements without a value. A missing Condition or
// Version would change what a statement matches, so those stay.
func (o object) respellNames(known ...string) {
	for _, written := range o.names() {
		i := slices.IndexFunc(known, func(name string) bool { return strings.EqualFold(name, written) })
		if i < 0 || known[i] != written && o.has(known[i]) {
			continue
		}
		name, v := known[i], o[written]
		delete(o, written)
		isEmpty := v == nil || len(asList(v)) == 0
		if !isEmpty || name == "Condition" || name == "Version" || name == "Statement" {
			o[name] = v
		}
	}
}

// respellDates replaces the space between a date and its time, which RFC 3339 permits.
func (o object) respellDates() {
	block, _ := o["Condition"].(object)
	for name, v := range block {
		keys, _ := v.(object)
		if op, _ := parseOperator(name); op.family != dateFamily {
			continue
		}
		for key, v := range keys {
			values := asList(v)
			for i, value := range values {
				if text, _ := value.(string); strings.Contains(text, " ") {
					values[i], keys[key] = strings.Replace(text, " ", "T", 1), values
				}
			}
		}
	}
}

// respellIdentity removes a Principal that names everybody, and adds the Resource that MinIO's own actions lack.
func (o object) respellIdentity() {
	types, _ := o["Principal"].(object)
	if o["Principal"] == "*" || len(types) == 1 && !slices.ContainsFunc(asList(types["AWS"]), func(v any) bool { return v != "*" }) {
		delete(o, "Principal")
	}
	needsResource := func(v any) bool {
		action, _ := v.(string)
		return !strings.HasPrefix(action, "admin:") && !strings.HasPrefix(action, "kms:")
	}
	if !o.has("Resource") && !o.has("NotResource") && !slices.ContainsFunc(asList(o["Action"]), needsResource) {
		o["Resource"] = "*"
	}
}

// foreignActions occur in MinIO's bucket policies. They grant nothing in a bucket policy here.
var foreignActions = qualify("s3:", `DeleteBucketCors ForceDeleteBucket HeadBucket ListAllMyBuckets ListenBucketNotification
	ListenNotification PutObjectFanOut ResetBucketReplicationState`)

func isForeignAction(v any) bool {
	name, _ := v.(string)
	return slices.Contains(foreignActions, strings.ToLower(name))
}

// dropForeignActions removes the foreignActions of an Allow statement that also has others.
func (o object) dropForeignActions() {
	actions := asList(o["Action"])
	kept := slices.DeleteFunc(slices.Clone(actions), isForeignAction)
	if o["Effect"] == "Allow" && len(kept) > 0 && len(kept) < len(actions) {
		o["Action"] = kept
	}
}
