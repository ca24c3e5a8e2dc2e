package query

import (
	"slices"

	"catena/s3api/iam"
)

// generation returns the generation of the target's account.
func (r *request) generation() string { return r.snapshot.Generation(r.target.Account) }

func (r *request) describeKey(k iam.AccessKey) fragment {
	status := "Inactive"
	if k.IsActive(r.generation()) {
		status = "Active"
	}
	out := text("AccessKeyId", k.ID) + text("Status", status) + text("CreateDate", k.Created)
	if r.target.Kind == iam.KindUser {
		out += text("UserName", r.target.Name)
	}
	return out
}

func createAccessKey(r *request) error {
	if err := r.requireUnrestricted(); err != nil {
		return err
	}
	key, err := r.tx.CreateKey(r.target, r.now())
	if err != nil {
		return err
	}
	r.issued = key.ID
	owner := r.tx.ByKey(key.ID)
	r.out = element("AccessKey", r.describeKey(owner.Keys[owner.KeyIndex(key.ID)]), text("SecretAccessKey", key.Secret))
	return nil
}

func listAccessKeys(r *request) error {
	keys := sortedBy(slices.Values(r.snapshot.AccessKeys(r.target)), func(k iam.AccessKey) string { return k.ID })
	return writePage(r, "AccessKeyMetadata", keys, func(k iam.AccessKey) fragment { return member(r.describeKey(k)) })
}

// findKey returns the position of the named key among the target's stored keys.
func (r *request) findKey() (int, error) {
	id := r.params.Get("AccessKeyId")
	if r.snapshot.IsFirstAccount(r.target.ID) && r.snapshot.IsConfiguredKey(id) {
		return 0, iam.Errorf(iam.UnmodifiableEntity, "This key is part of the servers' configuration and cannot be changed through the API.")
	}
	i := r.target.KeyIndex(id)
	if i < 0 {
		return 0, notFound("access key", id)
	}
	r.result.params["AccessKeyId"] = id
	return i, nil
}

func updateAccessKey(r *request) error {
	i, err := r.findKey()
	if err != nil {
		return err
	}
	if key := &r.target.Keys[i]; r.params.Get("Status") == "Active" {
		key.Activate(r.generation())
	} else {
		key.Deactivate()
	}
	return r.save()
}

func deleteAccessKey(r *request) error {
	i, err := r.findKey()
	if err != nil {
		return err
	}
	r.target.Keys = slices.Delete(r.target.Keys, i, i+1)
	return r.save()
}

func noLoginProfile(r *request) error { return notFound("login profile of", r.target.Name) }
