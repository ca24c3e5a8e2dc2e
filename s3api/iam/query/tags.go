package query

import (
	"maps"
	"slices"
	"strings"

	"catena/s3api/iam"
)

const maxTags = 50

// sameName reports whether two tag keys or policy names are equal if case is ignored. Condition keys
// are compared both in lower case and by folding, which differ for a few letters.
func sameName(a, b string) bool {
	lowerA, lowerB := strings.ToLower(a), strings.ToLower(b)
	return lowerA == lowerB || strings.EqualFold(a, b)
}

// findName returns the key of m that equals name if case is ignored, or "".
func findName(m map[string]string, name string) string {
	for key := range m {
		if sameName(key, name) {
			return key
		}
	}
	return ""
}

// checkTagKeys refuses duplicates, with which a policy could check one value while another is stored.
func checkTagKeys(keys []string) error {
	for i, key := range keys {
		if strings.HasPrefix(strings.ToLower(key), "aws:") {
			return iam.Errorf(iam.InvalidInput, "Tag keys that begin with aws: are reserved.")
		}
		if slices.ContainsFunc(keys[:i], func(other string) bool { return sameName(key, other) }) {
			return iam.Errorf(iam.InvalidInput, "The tag key %s occurs twice. Tag keys are case insensitive.", key)
		}
	}
	return nil
}

// tags returns the parameter Tags as a new map.
func (p params) tags() map[string]string {
	tags := map[string]string{}
	for i, key := range p.Values["Tags.Key"] {
		tags[key] = p.Values["Tags.Value"][i]
	}
	return tags
}

func (r *request) tagMember(key string) fragment {
	return member(text("Key", key), text("Value", r.target.Tags[key]))
}

func (r *request) describeTags() fragment {
	if len(r.target.Tags) == 0 {
		return ""
	}
	return list("Tags", slices.Sorted(maps.Keys(r.target.Tags)), r.tagMember)
}

func tagEntity(r *request) error {
	tags := r.target.Tags
	for key, value := range r.params.tags() {
		delete(tags, findName(tags, key))
		tags[key] = value
	}
	if len(tags) > maxTags {
		return overQuota("TagsPerEntity", maxTags)
	}
	return r.save()
}

func untagEntity(r *request) error {
	for _, key := range r.params.list("TagKeys") {
		delete(r.target.Tags, findName(r.target.Tags, key))
	}
	return r.save()
}

func listTags(r *request) error {
	return writePage(r, "Tags", sortedBy(maps.Keys(r.target.Tags), strings.ToLower), r.tagMember)
}
