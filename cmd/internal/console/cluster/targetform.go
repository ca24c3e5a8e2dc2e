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
	hasNewSecret, keepsSecret := false, false
	for _, o := range kind.Options {
		switch {
		case !o.Secret && !o.IsURL:
		case in.Options[o.Name] != "":
			hasNewSecret = true
		case slices.Contains(r.PostForm["remove"], o.Name):
			in.Options[o.Name] = ""
		default:
			delete(in.Options, o.Name)
			keepsSecret = keepsSecret || old.Options[o.Name] != ""
		}
	}
	if keepsSecret && !r.User.IsFirstRoot {
		if err := requireSameAddress(r, old, in); err != nil {
			return err
		}
	}
	back := web.URL("target", "target", old.ID)
	_, err = adminapi.OpAddTarget.Call(r.Context(), r.admin, in)
	reason, needsForce := adminapi.NeedsForce(err)
	switch {
	case needsForce && hasNewSecret: // the page that asks would contain the secret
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

// requireSameAddress keeps a user from learning a stored secret by sending it to a server of their own.
func requireSameAddress(r request, old adminapi.Target, in adminapi.AddTargetRequest) error {
	in.DryRun, in.SkipTest, in.Force = true, true, true
	changed, err := adminapi.OpAddTarget.Call(r.Context(), r.admin, in)
	if err == nil && changed.Target.Address != old.Address {
		return web.Errorf(http.StatusForbidden, "Only the admin credentials may send a stored secret to another address. Enter the secrets again, or remove them.")
	}
	return err
}
