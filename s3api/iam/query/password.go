package query

// resolveCaller resolves to the caller's own root, user or role.
func resolveCaller(r *request) error {
	r.setTarget(r.snapshot.ByID(r.caller.Entity.ID), r.caller.Entity)
	return nil
}

// changePassword replaces the secret of the key that has signed the call, and keeps its limits. The user's other keys may have fewer
// rights than that one, so they must not be able to test guesses of the old password.
func changePassword(r *request) error {
	if !r.caller.UsesPassword() {
		return invalid("To change a password, sign the call with the user's name as the access key, and the password as the secret key.")
	}
	key := &r.target.Keys[r.target.KeyIndex(r.target.Name)]
	if !r.tx.HasSecret(r.target, key, r.params.Get("OldPassword")) {
		return r.refuse("the old password is wrong")
	}
	isChanged := r.tx.SetSecret(r.target, key, r.params.Get("NewPassword"))
	if !isChanged {
		return invalid("The new password must differ from the old one.")
	}
	r.issued = key.ID
	return r.save()
}
