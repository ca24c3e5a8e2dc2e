package objects

import (
	"encoding/xml"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7"

	"catena/cmd/internal/console/web"
)

// pair is a tag, or an entry of the metadata.
type pair struct{ Key, Value string }

// postedPairs returns the rows of a form that are not empty.
func postedPairs(r *web.Request) (pairs []pair) {
	names, values := r.PostForm["name"], r.PostForm["value"]
	for i := range min(len(names), len(values)) {
		if p := (pair{names[i], values[i]}); p != (pair{}) {
			pairs = append(pairs, p)
		}
	}
	return pairs
}

type tagging struct {
	XMLName xml.Name `xml:"Tagging"`
	TagSet  struct{ Tag []pair }
}

func readTags(r *web.Request, o object) ([]pair, error) {
	var doc tagging
	err := call(r, http.MethodGet, o.target("tagging"), nil, nil, &doc)
	return doc.TagSet.Tag, err
}

func saveTags(r *web.Request, o object) error {
	var doc tagging
	doc.TagSet.Tag = postedPairs(r)
	body, err := xml.Marshal(doc)
	if err != nil {
		return err
	}
	if err := call(r, http.MethodPut, o.target("tagging"), nil, body, nil); err != nil {
		return err
	}
	return r.Done(o.URL("object"), "Saved the tags.")
}

const userPrefix = "x-amz-meta-"

// storedHeaders lists the metadata whose names have no userPrefix.
var storedHeaders = []string{"content-type", "cache-control", "content-disposition", "content-encoding", "content-language", "expires", "x-amz-website-redirect-location"}

var headerName = regexp.MustCompile("^[-!#$%&'*+.^_`|~0-9a-z]+$")

// headerOf returns the header for a name in the form, which needs the userPrefix only to avoid a clash.
func headerOf(name string) string {
	if slices.Contains(storedHeaders, name) || strings.HasPrefix(name, userPrefix) {
		return name
	}
	return userPrefix + name
}

// Metadata returns the headers that a client has stored with the object.
func (h *head) Metadata() (pairs []pair) {
	for _, header := range slices.Sorted(maps.Keys(h.Header)) {
		header = strings.ToLower(header)
		for _, name := range []string{strings.TrimPrefix(header, userPrefix), header} {
			if headerOf(name) == header {
				pairs = append(pairs, pair{name, h.Get(header)})
				break
			}
		}
	}
	return pairs
}

// saveMetadata copies the object onto itself, which is the only way that S3 has.
func saveMetadata(r *web.Request, o object) error {
	header := http.Header{"X-Amz-Metadata-Directive": {"REPLACE"}, "If-Match": {r.PostFormValue("etag")}}
	for _, p := range postedPairs(r) {
		switch name := strings.ToLower(strings.TrimSpace(p.Key)); {
		case !headerName.MatchString(name):
			return web.Errorf(http.StatusBadRequest, "%q cannot be a name. Use ASCII letters, digits and hyphens.", p.Key)
		case strings.ContainsFunc(p.Value, unicode.IsControl):
			return web.Errorf(http.StatusBadRequest, "The value of %s has a control character.", name)
		case header.Values(headerOf(name)) != nil:
			return web.Errorf(http.StatusBadRequest, "The name %s occurs twice.", name)
		default:
			header.Set(headerOf(name), strings.TrimSpace(p.Value))
		}
	}
	if !r.Confirmed() && versioning(r, o.Bucket) == minio.Suspended {
		return r.Confirm(web.Confirmation{
			Title: "Save the metadata of " + o.Name() + "?", Text: "Saving copies the current version. While versioning is suspended, the copy replaces:",
			Lost: []string{nullVersion}, Action: "Save", Back: o.Current().URL("object"),
		})
	}
	err := o.Current().copyToCurrent(r, header)
	if web.Status(err) == http.StatusPreconditionFailed {
		return web.Errorf(http.StatusConflict, "The object was replaced after you opened it. Save again to give the new one this metadata.")
	}
	if err != nil {
		return err
	}
	return r.Done(o.Current().URL("object"), "Saved the metadata.")
}
