package iamclient

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/bucketsetting"
	"catena/s3api/policy"
)

// folderSyntax matches a variable, or a single character that a policy would not read as text.
var folderSyntax = regexp.MustCompile(`\$\{[^}]*\}|[*?$]`)

var unescapeFolder = strings.NewReplacer("${*}", "*", "${?}", "?", "${$}", "$")

func escapeFolder(folder string) string {
	return folderSyntax.ReplaceAllStringFunc(folder, func(match string) string {
		if len(match) == 1 {
			return "${" + match + "}"
		}
		return match
	})
}

// isFolderVariable reports whether a folder of a preset may have the variable ${key}. These keys have one value, which describes the
// caller. A key that the request sets, such as aws:Referer, would open the whole bucket.
func isFolderVariable(key string) bool {
	key = strings.ToLower(key)
	if claim, ok := strings.CutPrefix(key, "jwt:"); ok {
		return claim != "groups" && slices.Contains(policy.PersonClaims(), claim)
	}
	return slices.Contains([]string{"aws:username", "aws:userid", "ldap:username", "ldap:user"}, key)
}

// CheckPresetBucket returns an error unless the text can be an item of Rights.Buckets.
func CheckPresetBucket(text string) error {
	if text == AllBuckets {
		return nil
	}
	bucket, folder, isFolder := strings.Cut(text, "/")
	if err := adminapi.CheckBucketNames(bucket); err != nil || !isFolder {
		return err
	}
	switch {
	case folder == "" || folder == "*" || strings.Contains(text, "//"): // a shell leaves this of a variable without single quotes
		return fmt.Errorf("%.100q has a folder without a name: write %s for the whole bucket; in a shell, a variable needs single quotes", text, bucket)
	case !strings.HasSuffix(folder, "/"):
		return fmt.Errorf("the folder %.100q must end with a slash; it needs no wildcard", text)
	case !utf8.ValidString(folder) || strings.ContainsFunc(folder, unicode.IsControl):
		return fmt.Errorf("the folder %.100q has a control character, or is not UTF-8", text)
	}
	for _, match := range folderSyntax.FindAllString(folder, -1) {
		if len(match) > 1 && !isFolderVariable(match[2:len(match)-1]) {
			return fmt.Errorf("the variable %.100q never names a person's folder: use ${aws:username}, ${ldap:username} or a claim such as "+
				"${jwt:preferred_username}", match)
		}
	}
	return nil
}

// folderStatements returns the statements that allow the actions within folders of the form BUCKET/FOLDER/. The first has the objects.
func folderStatements(actions, folders []string) []presetStatement {
	var onObjects, onBuckets, listings, objects []string
	for _, action := range actions {
		switch {
		case policy.IsObjectAction(action):
			onObjects = append(onObjects, action)
		case strings.HasPrefix(action, "s3:ListBucket"):
			listings = append(listings, action)
		case action == "s3:GetBucketLocation", action == bucketsetting.Versioning.GetAction: // clients ask before they work with objects
			onBuckets = append(onBuckets, action)
		}
	}
	prefixes := map[string][]string{}
	for _, path := range folders {
		pattern := escapeFolder(path) + "*"
		bucket, prefix, _ := strings.Cut(pattern, "/")
		objects = append(objects, bucketPrefix+pattern)
		prefixes[bucketPrefix+bucket] = append(prefixes[bucketPrefix+bucket], prefix)
	}
	buckets := slices.Sorted(maps.Keys(prefixes))
	statements := []presetStatement{{"Allow", onObjects, objects, inOwnAccount()}, {"Allow", onBuckets, buckets, inOwnAccount()}}
	if len(listings) == 0 {
		return statements
	}
	for _, bucket := range buckets { // a shared statement would allow each prefix in each bucket
		within := inOwnAccount()
		within.StringLike = map[string][]string{"s3:prefix": prefixes[bucket]}
		statements = append(statements, presetStatement{"Allow", listings, []string{bucket}, within})
	}
	return statements
}

// isWithin reports whether an item of Rights.Buckets is a folder within a bucket or folder.
func isWithin(item, outer string) bool {
	return strings.HasPrefix(item, strings.TrimSuffix(outer, "/")+"/")
}
