package access

import (
	"path"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
)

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

func (k identities) attach(r *web.Request) error {
	id := k.named(r)
	rights, err := rightsOf(r)
	if err != nil {
		return err
	}
	grants := checkedGrants(r)
	if len(rights.Policies) == 0 && len(grants) == 0 {
		return invalid("Choose what to grant.")
	}
	if err := addGrants(r, id, grants); err != nil {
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
	what, effects := path.Base(name), []string{"The policy no longer allows or denies anything for " + id.String() + "."}
	isManaged := strings.HasPrefix(name, "arn:")
	if bucket != "" {
		what += " on " + bucket
		effects = []string{"The policy " + name + " no longer applies to " + bucket + "."}
	} else if !isManaged {
		effects = append(effects, "Its text is deleted, and is stored nowhere else.")
	}
	switch {
	case !r.Confirmed():
		return r.Confirm(web.Confirmation{
			Title: "Remove " + what + " from " + id.Name + "?", Effects: effects, Action: "Remove policy", Back: urlOf(id),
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
