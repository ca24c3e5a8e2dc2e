package access

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/s3api/policy"
)

// document is a policy in the editor: managed, inline, of a bucket or of a role's trust.
type document struct {
	Title, About string
	// URL is the editor's page. Back is the page above it, which is called Parent.
	URL, Back, Parent string
	// List is the address of the list above Parent, which is called ListTitle. It is empty if Parent is a list itself.
	List, ListTitle string
	Kind            policy.Kind
	Bucket          string
	// Stored is empty if the policy does not exist yet.
	Stored                string
	NeedsName, IsReadOnly bool
	Examples              []example
	// Managed is set for a managed policy that exists.
	Managed *managed
	// save stores a valid text, and answers the request.
	save func(text string) error
}

// Page returns URL without its query.
func (d document) Page() string {
	page, _, _ := strings.Cut(d.URL, "?")
	return page
}

// Revision identifies the stored text, so that saving notices somebody else's change.
func (d document) Revision() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(d.Stored))) }

// editor loads the document that a request names.
type editor func(*web.Request) (document, error)

func (load editor) routes(page, nav string) []web.Route {
	return []web.Route{
		{Pattern: "GET /" + page, Nav: nav, Handle: load.show},
		{Pattern: "POST /" + page, Nav: nav, Handle: load.save, Form: load.show},
	}
}

func (load editor) show(r *web.Request) error {
	d, err := load(r)
	if err != nil && r.PostForm.Has("document") {
		return r.Render("unsaved", submittedPolicy(r))
	} else if err != nil {
		return err
	}
	return r.Render("policy", d)
}

func (load editor) save(r *web.Request) error {
	d, err := load(r)
	if err != nil {
		return err
	}
	text := submittedPolicy(r)
	switch {
	case r.FormValue("revision") != d.Revision():
		return web.Errorf(http.StatusConflict, "Somebody has changed this policy since you opened it. Compare your text with the stored one below. Saving again replaces theirs.")
	case text == indent(d.Stored) && text != "":
		text = d.Stored // a preset is recognized by its exact bytes
	case text == "" && d.Kind == policy.BucketPolicy:
		return d.save("")
	}
	// IAM checks the text too, but an update may delete an old version before that.
	if _, _, err := policy.Accept(text, d.Kind, d.Bucket); err != nil {
		return invalid("The policy was not saved: %v", err)
	}
	return d.save(text)
}

// submittedPolicy returns the editor's text. It keeps empty lines at the start, which count for line numbers.
func submittedPolicy(r *web.Request) string {
	return strings.TrimRight(strings.ReplaceAll(r.FormValue("document"), "\r\n", "\n"), " \t\n")
}

// indent formats a policy of one line. Any other keeps its author's layout.
func indent(text string) string {
	var b bytes.Buffer
	if text = strings.TrimSpace(text); strings.Contains(text, "\n") || json.Indent(&b, []byte(text), "", "  ") != nil {
		return text
	}
	return b.String()
}
