package cluster

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"catena/cmd/internal/admin/eventadmin"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
)

func showTargetForm(r request) error {
	all, _ := eventadmin.Kinds() // only a name can be wrong
	chosen, err := eventadmin.Kinds(cmp.Or(r.FormValue("kind"), all[0].Name))
	if err != nil {
		return err
	}
	return r.render("target-form", fields{"Kinds": all, "Kind": chosen[0], "Old": adminapi.Target{}})
}

func showTargetEditor(r request) error {
	old, kind, err := r.editedTarget()
	if err != nil {
		return err
	}
	return r.render("target-form", fields{"Kind": kind, "Old": old})
}

func (r request) editedTarget() (adminapi.Target, eventadmin.Kind, error) {
	t, err := r.target()
	if err != nil {
		return t.Target, eventadmin.Kind{}, err
	}
	kinds, err := eventadmin.Kinds(t.Kind)
	if err != nil {
		return t.Target, eventadmin.Kind{}, err
	}
	return t.Target, kinds[0], nil
}

func readTargetForm(r request) adminapi.AddTargetRequest {
	in := adminapi.AddTargetRequest{SkipTest: r.FormValue("skip-test") != "", TargetSpec: adminapi.TargetSpec{
		Name: strings.TrimSpace(r.FormValue("target")), Kind: r.FormValue("kind"), Form: r.FormValue("form"),
		Accounts: r.Words("account"), Options: map[string]string{},
	}}
	for field := range r.PostForm {
		if name, ok := strings.CutPrefix(field, "option-"); ok {
			in.Options[name] = strings.TrimSpace(r.PostForm.Get(field))
		}
	}
	return in
}

func addTarget(r request) error {
	added, err := adminapi.OpAddTarget.Call(r.Context(), r.admin, readTargetForm(r))
	if err != nil {
		return err
	}
	return r.Done(web.URL("target", "target", added.Target.ID), "Added the target. Choose it in a bucket's settings.")
}

// editTarget merges the form into the stored target. The form never has its secrets, so an empty field keeps one.
func editTarget(r request) error {
	old, kind, err := r.editedTarget()
	if err != nil {
		return err
	}
	in := readTargetForm(r)
	in.Merge, in.Force = true, r.Confirmed()
	edit := keepChanges(in.Options, r.PostForm["remove"], old, kind)
	if edit.keepsSecret && edit.guard != "" && !r.User.IsFirstRoot {
		return web.Errorf(http.StatusForbidden,
			"Changing the option %s could reveal a stored secret, so it needs the admin credentials. Enter the secrets again, or remove them.", edit.guard)
	}
	back := web.URL("target", "target", old.ID)
	_, err = adminapi.OpAddTarget.Call(r.Context(), r.admin, in)
	reason, needsForce := adminapi.NeedsForce(err)
	switch {
	case needsForce && edit.hasNewSecret: // the page that asks would contain the secret
		return web.Errorf(http.StatusConflict, "%s Nothing was changed. Save the accounts first, and then the address and the secrets.", phrase.Sentence(reason))
	case needsForce:
		return r.Confirm(web.Confirmation{
			Title: "Change " + old.Name + "?", Text: "This cannot be undone.", Lost: []string{phrase.Sentence(reason)}, Action: "Save target", Back: back,
		})
	case err != nil:
		return err
	}
	return r.Done(back, "Saved the target.")
}

// targetEdit describes what an edit does to the secrets of a target.
type targetEdit struct {
	hasNewSecret, keepsSecret bool
	// guard is the name of a changed option that guards the secrets, or "".
	guard string
}

// keepChanges deletes the options that stay as they are, and empties the secrets that the user removes.
// Any URL counts as a change, because old has only its scheme and host.
func keepChanges(options map[string]string, removed []string, old adminapi.Target, kind eventadmin.Kind) (edit targetEdit) {
	for _, o := range kind.Options {
		value, isGiven := options[o.Name]
		isHidden := o.Secret || o.IsURL
		switch {
		case isHidden && value != "":
			edit.hasNewSecret = true
		case isHidden && slices.Contains(removed, o.Name):
			options[o.Name] = ""
		case isHidden || !isGiven || value == old.Options[o.Name]:
			delete(options, o.Name)
			edit.keepsSecret = edit.keepsSecret || isHidden && old.Options[o.Name] != ""
			continue
		}
		if o.GuardsSecrets {
			edit.guard = o.Name
		}
	}
	return edit
}
