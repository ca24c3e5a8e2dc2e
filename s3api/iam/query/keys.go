package query

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"catena/s3api/iam"
	"catena/s3api/policy"
)

// MaxKeyPolicySize limits the policy of a key.
const MaxKeyPolicySize = 16 << 10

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
	if !k.Expires.IsZero() {
		out += text("Expiration", k.Expires)
	}
	if p := r.target.Person; p != nil {
		out += optionalTime("LastUsed", p.Used[k.ID]) + optionalTime("Lapses", p.Lapses)
	}
	if len(k.Inherited) > 0 {
		out += list("InheritedPolicies", k.Inherited, textMember)
	}
	return out + optionalText("KeyPolicy", k.Policy) + optionalText("KeyName", k.Name) + optionalText("Description", k.Description)
}

// keyOptions returns o with the changes in the parameters. An empty parameter removes its option.
func (p params) keyOptions(o iam.KeyOptions) (_ iam.KeyOptions, err error) {
	if p.Has("KeyName") {
		o.Name = p.Get("KeyName")
	}
	if p.Has("Description") {
		o.Description = p.Get("Description")
	}
	if p.Has("Expiration") {
		if o.Expires, err = p.expiration(); err != nil {
			return o, err
		}
	}
	if p.Has("KeyPolicy") {
		o.Policy, err = p.keyPolicy()
	}
	return o, err
}

func (p params) expiration() (time.Time, error) {
	if p.Get("Expiration") == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339, p.Get("Expiration"))
	if t = t.UTC().Truncate(time.Second); err != nil || t.Unix() < 0 || t.Year() > 9999 {
		return t, invalid("Expiration must be a time such as 2030-03-04T12:00:00Z.")
	}
	return t, nil
}

// keyPolicy returns a document without white space, because all keys of an owner share one record.
func (p params) keyPolicy() (string, error) {
	if p.Get("KeyPolicy") == "" {
		return "", nil
	}
	document, err := p.document("KeyPolicy", policy.IdentityPolicy)
	if err != nil {
		return "", err
	}
	if documentSize(document) > MaxKeyPolicySize {
		return "", overQuota("KeyPolicySize", MaxKeyPolicySize)
	}
	var b bytes.Buffer
	err = json.Compact(&b, []byte(document))
	return b.String(), err
}

func createAccessKey(r *request) error {
	if err := r.requireUnrestricted(); err != nil {
		return err
	}
	key := iam.Key{ID: r.params.Get("AccessKeyId"), Secret: r.params.Get("SecretAccessKey")}
	if err := chosenKeyID.check("AccessKeyId", key.ID); err != nil && key.ID != "" {
		return err
	}
	options, err := r.params.keyOptions(iam.KeyOptions{})
	if err != nil {
		return err
	}
	if !options.Expires.IsZero() && !options.Expires.After(r.now()) {
		return invalid("Expiration is in the past.")
	}
	key, err = r.tx.CreateKeyWith(r.target, key, r.caller.Inherit(r.target, options), r.now())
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
	key := &r.target.Keys[i]
	if slices.ContainsFunc([]string{"SecretAccessKey", "Expiration", "KeyPolicy", "KeyName", "Description"}, r.params.Has) {
		err = r.editKey(key)
	} else if !r.params.Has("Status") {
		err = invalid("The parameter Status is required.")
	}
	if err != nil || r.params.isTrue("DryRun") {
		return err
	}
	switch r.params.Get("Status") {
	case "Active":
		key.Activate(r.generation())
	case "Inactive":
		key.Deactivate()
	}
	return r.save()
}

// editKey changes the secret and the options of one of the target's keys.
func (r *request) editKey(key *iam.AccessKey) error {
	if slices.ContainsFunc([]string{"SecretAccessKey", "Expiration", "KeyPolicy"}, r.params.Has) {
		if err := r.authorizeReissue(); err != nil {
			return err
		}
	}
	options, err := r.params.keyOptions(key.KeyOptions)
	if err != nil {
		return err
	}
	hasNewSecret := r.params.Has("SecretAccessKey") && r.tx.SetSecret(r.target, key, r.params.Get("SecretAccessKey"))
	if r.call.AsRoot != "" { // others could use it to guess a secret
		r.out = text("Changed", hasNewSecret || !options.Equal(key.KeyOptions))
	}
	if hasNewSecret {
		r.issued = key.ID
	}
	key.KeyOptions = options
	return r.snapshot.CheckKeyOptions()
}

// authorizeReissue guards the changes of a key that are as good as a new key without limits.
func (r *request) authorizeReissue() error {
	if inherited := r.caller.Inherit(r.target, iam.KeyOptions{}); r.caller.IsRestricted() || !inherited.Expires.IsZero() {
		return r.refuse("credentials with a policy or an expiry cannot change the secret, policy or expiry of this key")
	}
	return r.require("iam:CreateAccessKey")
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
