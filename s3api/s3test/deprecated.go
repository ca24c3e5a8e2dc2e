package s3test

import "catena/s3api/sigv4"

// Static is a former name.
//
// Deprecated: use sigv4.Static.
type Static = sigv4.Static

// Keys returns the credentials of Serve.
//
// Deprecated: use NewDirectory.
func Keys() Static {
	return Static{AccessKey: {SecretKey: SecretKey, Principal: sigv4.Principal{AccessKey: AccessKey, ID: OwnerID, DisplayName: DisplayName}}}
}
