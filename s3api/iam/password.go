package iam

// As at MinIO, a user's password is the secret of the access key whose id is the user's name. So whatever stores, copies or
// revokes keys does the same for passwords.

// UsesPassword reports whether the caller has signed with a user's name and password. A session has not.
func (id *Identity) UsesPassword() bool {
	return id.Entity != nil && id.Entity.Kind == KindUser && id.Session == nil && id.origin.Key == id.Entity.Name
}
