package access

import (
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
)

// grant is an inline policy that a form offers as a checkbox with the same name.
type grant struct{ name, document string }

// ownUser matches the caller, with any path.
var ownUser = []string{"arn:aws:iam::*:user/${aws:username}", "arn:aws:iam::*:user/*/${aws:username}"}

// A stored grant is recognized by its bytes, so the documents must not change.
var (
	// administrator is not a built-in policy, because everybody who may attach those could then hand out the cluster.
	administrator = grant{"administrator", allow(statement{Action: []string{"*", "catena:*"}, Resource: "*"})}
	ownPassword   = grant{iamclient.OwnPassword, iamclient.OwnPasswordDocument}
	ownKeys       = grant{"own-keys", allow(statement{
		Action: []string{"iam:ListAccessKeys", "iam:CreateAccessKey", "iam:UpdateAccessKey", "iam:DeleteAccessKey"}, Resource: ownUser,
	})}
)

// checkedGrants returns the grants that the form asks for.
func checkedGrants(r *web.Request) (checked []grant) {
	for _, g := range []grant{ownPassword, ownKeys, administrator} {
		if r.FormValue(g.name) != "" {
			checked = append(checked, g)
		}
	}
	return checked
}

func addGrants(r *web.Request, id iamclient.Identity, grants []grant) error {
	for _, g := range grants {
		old, err := r.IAM().InlinePolicy(r.Context(), id, g.name)
		switch {
		case web.Code(err) == "NoSuchEntity":
			err = r.IAM().PutInlinePolicy(r.Context(), id, g.name, g.document)
		case err == nil && string(old.Document) != g.document:
			err = invalid("The %s has another inline policy named %s. Edit or remove that one.", id, g.name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
