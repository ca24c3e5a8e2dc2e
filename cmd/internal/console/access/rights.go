package access

import (
	"path"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
)

// ownKeysPolicy lets a user with any path manage its own keys.
const ownKeysPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",` +
	`"Action":["iam:ListAccessKeys","iam:CreateAccessKey","iam:UpdateAccessKey","iam:DeleteAccessKey"],` +
	`"Resource":["arn:aws:iam::*:user/${aws:username}","arn:aws:iam::*:user/*/${aws:username}"]}]}`

// presetOf returns the preset and the buckets in a form, if it has any.
func presetOf(r *web.Request) (iamclient.Rights, error) {
	preset, buckets := r.FormValue("preset"), strings.Fields(strings.ReplaceAll(r.FormValue("buckets"), ",", " "))
	switch {
	case preset == "" && len(buckets) == 0:
		return iamclient.Rights{}, nil
	case !iamclient.IsPreset(preset):
		return iamclient.Rights{}, invalid("Choose the kind of access to these buckets, or leave them empty.")
	case len(buckets) == 0:
		return iamclient.Rights{}, invalid("Name the buckets that this access is for, or write * for all.")
	}
	rights := iamclient.Rights{Policies: []string{preset}, Buckets: buckets}
	return rights, rights.Validate()
}

// rightsOf is like presetOf, but includes the form's managed policy.
func rightsOf(r *web.Request) (iamclient.Rights, error) {
	rights, err := presetOf(r)
	if arn := field(r, "managed"); strings.HasPrefix(arn, "arn:") {
		rights.Policies = append(rights.Policies, arn)
	} else if arn != "" {
		return rights, invalid("Give the ARN of the managed policy, such as arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess.")
	}
	return rights, err
}

// allowOwnKeys adds ownKeysPolicy if the form asks for it.
func allowOwnKeys(r *web.Request, id iamclient.Identity) error {
	const name = "own-keys"
	if r.FormValue(name) == "" {
		return nil
	}
	switch old, err := r.IAM().InlinePolicy(r.Context(), id, name); {
	case err == nil && string(old.Document) != ownKeysPolicy:
		return invalid("The %s has another inline policy named %s. Edit or remove that one.", id, name)
	case web.Code(err) != "NoSuchEntity":
		return err
	}
	return r.IAM().PutInlinePolicy(r.Context(), id, name, ownKeysPolicy)
}

func (k identities) attach(r *web.Request) error {
	id := k.named(r)
	rights, err := rightsOf(r)
	if err != nil {
		return err
	}
	if len(rights.Policies) == 0 && r.FormValue("own-keys") == "" {
		return invalid("Choose what to grant.")
	}
	if err := allowOwnKeys(r, id); err != nil {
		return err
	}
	if err := r.IAM().Attach(r.Context(), id, rights); err != nil {
		return err
	}
	return r.Done(urlOf(id), "Granted access to "+id.String()+".")
}

// detach removes a managed policy by its ARN, an inline policy by its name, or one bucket from a preset.
func (k identities) detach(r *web.Request) (err error) {
	id, name, bucket := k.named(r), r.FormValue("policy"), r.FormValue("bucket")
	what, lost := path.Base(name), []string{"What this policy allows or denies " + id.String()}
	isManaged := strings.HasPrefix(name, "arn:")
	if bucket != "" {
		what += " on " + bucket
		lost = []string{"What " + name + " allows in the bucket " + bucket}
	} else if !isManaged {
		lost = append(lost, "Its text, which is stored nowhere else")
	}
	switch {
	case !r.Confirmed():
		return r.Confirm(web.Confirmation{
			Title: "Remove " + what + " from " + id.Name + "?", Text: "This removes:", Lost: lost, Action: "Remove policy", Back: urlOf(id),
		})
	case bucket != "":
		err = r.IAM().DetachBuckets(r.Context(), id, name, []string{bucket})
	case isManaged:
		_, err = r.IAM().Detach(r.Context(), id, name)
	default:
		err = r.IAM().DeleteInlinePolicy(r.Context(), id, name)
	}
	if err != nil {
		return err
	}
	return r.Done(urlOf(id), "Removed "+what+".")
}
