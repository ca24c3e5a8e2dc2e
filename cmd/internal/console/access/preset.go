package access

import (
	"slices"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
)

// maxSuggestions keeps a form small. Its field also takes the buckets that it does not suggest.
const maxSuggestions = 200

var presetLabels = map[string]string{"readonly": "Read only", "readwrite": "Read and write", "writeonly": "Upload only"}

// describePreset returns what a policy allows in a few words, or "" if it is not a preset.
func describePreset(r *web.Request, document string) string {
	name, buckets := iamclient.PresetOf(document, r.User.Identity.Principal.Canonical)
	switch {
	case buckets == nil:
		return ""
	case slices.Contains(buckets, iamclient.AllBuckets):
		return presetLabels[name] + ": all buckets"
	}
	return presetLabels[name] + ": " + strings.Join(buckets, ", ")
}

// typedBuckets returns the buckets and folders in a form. Only commas separate folders, whose names may have spaces.
func typedBuckets(r *web.Request) (paths []string) {
	for item := range strings.SplitSeq(r.FormValue("buckets"), ",") {
		if strings.Contains(item, "/") {
			paths = append(paths, strings.TrimSpace(item))
		} else {
			paths = append(paths, strings.Fields(item)...)
		}
	}
	return paths
}

// presetOf returns the preset and the buckets in a form, if it has any.
func presetOf(r *web.Request) (iamclient.Rights, error) {
	preset, buckets, variable := r.FormValue("preset"), typedBuckets(r), r.FormValue("own-folder")
	switch {
	case r.FormValue(administrator.name) != "": // the form hides the preset, which would look like a limit
		return iamclient.Rights{}, nil
	case preset == "" && len(buckets) == 0 && variable == "":
		return iamclient.Rights{}, nil
	case !iamclient.IsPreset(preset):
		return iamclient.Rights{}, invalid("Choose the kind of access to these buckets, or leave them empty.")
	case len(buckets) == 0:
		return iamclient.Rights{}, invalid("Name the buckets that this access is for, or write * for all.")
	case variable != "" && slices.Contains(buckets, iamclient.AllBuckets):
		return iamclient.Rights{}, invalid("Name the bucket that has the folders of the members, instead of *.")
	case variable != "":
		for i, path := range buckets {
			buckets[i] = strings.TrimSuffix(path, "/") + "/${" + variable + "}/"
		}
	}
	rights := iamclient.Rights{Policies: []string{preset}, Buckets: buckets}
	if err := rights.Validate(); err != nil {
		return rights, err
	}
	unknown := bucketFieldOf(r).Unknown
	if unknown != "" && r.FormValue("unknown-buckets") != unknown {
		return rights, invalid("None of your buckets is called %s. Correct the spelling, or confirm it below.", unknown)
	}
	return rights, nil
}

// bucketField is the state of the field that names the buckets of a preset.
type bucketField struct {
	Suggestions []string
	// Unknown lists the typed names that look misspelt. They need a confirmation, because a bucket may be created later.
	Unknown string
}

func bucketFieldOf(r *web.Request) bucketField {
	known, isComplete := knownBuckets(r)
	f := bucketField{Suggestions: known[:min(len(known), maxSuggestions)]}
	if !isComplete && len(known) == 0 { // a user who manages only identities cannot tell
		return f
	}
	names := typedBuckets(r)
	for i, path := range names {
		names[i], _, _ = strings.Cut(path, "/")
	}
	unknown := slices.DeleteFunc(names, func(name string) bool {
		return name == iamclient.AllBuckets || slices.Contains(known, name) || !isComplete && r.Allows("s3:ListBucket", name)
	})
	f.Unknown = strings.Join(unknown, ", ")
	return f
}

// knownBuckets returns all buckets of the account if the user can list them. Otherwise it returns those that the user's policies name.
func knownBuckets(r *web.Request) (names []string, isComplete bool) {
	if r.Allows("s3:ListAllMyBuckets", "") {
		buckets, err := r.S3().ListBuckets(r.Context())
		for _, b := range buckets {
			names = append(names, b.Name)
		}
		return names, err == nil
	}
	for _, folder := range r.NamedFolders() {
		bucket, _, _ := strings.Cut(folder, "/")
		names = append(names, bucket)
	}
	slices.Sort(names)
	return slices.Compact(names), false
}
