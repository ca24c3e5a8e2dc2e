package anonymous

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"
)

// A resource spells its special characters as variables, which only currentVersion has.
var (
	escaper   = strings.NewReplacer("*", "${*}", "?", "${?}", "${", "${$}{")
	unescaper = strings.NewReplacer("${*}", "*", "${?}", "?", "${$}", "$")
)

func folderResource(bucket, folder string) string {
	return bucketARN + bucket + "/" + escaper.Replace(folder) + "*"
}

// folders returns the prefix of each resource if all that a statement does is to let anybody download the keys with those.
func (d document) folders(raw json.RawMessage, bucket string) (s statement, prefixes []string) {
	if !decodeStrict(raw, &s) || s.Effect != "Allow" || !isEveryone(s.Principal) || !slices.Equal(s.Action, Read.actions()) {
		return s, nil
	}
	for _, resource := range s.Resource {
		pattern := strings.TrimPrefix(resource, bucketARN+bucket+"/")
		prefix := strings.TrimSuffix(pattern, "*")
		if d.Version == currentVersion {
			prefix = unescaper.Replace(prefix)
		}
		if prefix == "" || folderResource(bucket, prefix) != resource {
			return s, nil
		}
		prefixes = append(prefixes, prefix)
	}
	return s, prefixes
}

// PublishFolder returns a policy that also lets anybody download the keys in a folder. The name ends with a slash.
func PublishFolder(text, bucket, folder string) (string, error) {
	if !strings.HasSuffix(folder, "/") || !utf8.ValidString(folder) {
		return "", errors.New("the name of a folder is UTF-8, and ends with a slash")
	}
	doc, err := parse(text, bucket)
	if err != nil {
		return "", err
	}
	if escaper.Replace(folder) != folder && doc.Version != currentVersion {
		if strings.Contains(text, "${") { // it would become a variable
			return "", errors.New("a folder with *, ? or ${ in its name needs a bucket policy of Version " + currentVersion + ": change that first")
		}
		doc.Version = currentVersion
	}
	// The folders share a statement, because a policy has only 20 KiB. A statement with a Sid is somebody's own.
	shared, at := allow(Read.actions()), len(doc.Statement)
	for i, raw := range doc.Statement {
		s, prefixes := doc.folders(raw, bucket)
		if slices.Contains(prefixes, folder) {
			return text, nil
		}
		if prefixes != nil && s.Sid == "" {
			shared, at = s, i
		}
	}
	if at == len(doc.Statement) {
		doc.Statement = append(doc.Statement, nil)
	}
	shared.Resource = append(shared.Resource, folderResource(bucket, folder))
	doc.Statement[at] = shared.encode()
	return doc.String(), nil
}

// UnpublishFolder undoes PublishFolder for a folder and those in it, and ends their listing. Other statements may keep them public.
func UnpublishFolder(text, bucket, folder string) (string, error) {
	doc, err := parse(text, bucket)
	if err != nil {
		return "", err
	}
	var kept []json.RawMessage
	for _, raw := range doc.Statement {
		s, prefixes := doc.folders(raw, bucket)
		s.Resource = nil
		for _, prefix := range prefixes {
			if !strings.HasPrefix(prefix, folder) {
				s.Resource = append(s.Resource, folderResource(bucket, prefix))
			}
		}
		switch {
		case len(s.Resource) == len(prefixes):
			kept = append(kept, raw)
		case len(s.Resource) > 0:
			kept = append(kept, s.encode())
		}
	}
	doc.Statement = nil
	for _, raw := range kept {
		if rest := withoutListing(raw, folder); rest != nil {
			doc.Statement = append(doc.Statement, rest)
		}
	}
	return withoutLoneLocation(doc.String(), bucket)
}

// withoutListing removes a folder from a statement that lets anybody list some prefixes, as `mc anonymous` writes it.
// It returns nil if no prefix is left, and any other statement as it is.
func withoutListing(raw json.RawMessage, folder string) json.RawMessage {
	const key = "s3:prefix"
	var s struct {
		statement
		Condition map[string]map[string]list[string]
	}
	if !decodeStrict(raw, &s) || s.Effect != "Allow" || !isEveryone(s.Principal) || !slices.Equal(s.Action, []string{"s3:ListBucket"}) {
		return raw
	}
	isInside := func(prefix string) bool { return strings.HasPrefix(prefix, folder) }
	for _, operator := range []string{"StringEquals", "StringLike"} {
		values := s.Condition[operator]
		if !slices.ContainsFunc(values[key], isInside) {
			continue
		}
		values[key] = slices.DeleteFunc(values[key], isInside)
		if len(values[key]) == 0 {
			return nil
		}
		raw, _ = json.Marshal(s) // it came from JSON
	}
	return raw
}

// withoutLoneLocation removes the public s3:GetBucketLocation that mc adds for a folder, once nothing else is public.
func withoutLoneLocation(text, bucket string) (string, error) {
	rest, allowed, err := split(text, bucket)
	if err != nil || !slices.Equal(allowed, []string{"s3:GetBucketLocation"}) || slices.ContainsFunc(rest.Statement, rest.needsNoKey) {
		return text, err
	}
	return rest.String(), nil
}
