package s3api

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/internal/sse"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// encryptionOf returns the encryption of the object that a request creates: that of its headers, its bucket or the server.
func (a *API) encryptionOf(req *edge.Request) (objects.Encryption, error) {
	e, err := permitOf(req).NewEncryption()
	if e.Mode == objects.Unencrypted && a.cfg.EncryptAll {
		e.Mode = objects.SSES3
	}
	return e, err
}

// requireSecureConnection refuses a customer key that has crossed a network in the clear.
func requireSecureConnection(req *edge.Request) error {
	if req.TLS || req.RemoteIP.IsLoopback() {
		return nil
	}
	return s3err.NewMessage(s3err.InvalidArgument, sse.CustomerRequests+"must be made over a secure connection. "+
		"Use https. If a proxy terminates TLS, the server must list it in --trusted-proxies.").With("ArgumentName", sse.Header)
}

// withCustomerKey returns a context with the key for the existing object or upload that a request names.
func withCustomerKey(ctx context.Context, req *edge.Request) (context.Context, error) {
	switch req.Op {
	case route.GetObject, route.HeadObject, route.GetObjectAttributes:
		if req.Header.Get(sse.Header) != "" {
			return ctx, s3err.NewMessage(s3err.InvalidArgument, sse.Header+" header is not supported for this operation.").With("ArgumentName", sse.Header)
		}
	case route.UploadPart, route.UploadPartCopy, route.CompleteMultipartUpload, route.ListParts:
	default:
		return ctx, nil
	}
	key, err := sse.CustomerKey(req.Header)
	return objects.WithCustomerKey(ctx, key), err
}

// requireCustomerKey returns KindKeyRequired if a request lacks the key of SSE-C. The Backend would return the metadata without it.
func requireCustomerKey(ctx context.Context, e objects.Encryption) error {
	if e.Mode == objects.SSEC && objects.CustomerKeyOf(ctx) == nil {
		return &objects.Error{Kind: objects.KindKeyRequired, Op: "decrypt"}
	}
	return nil
}

// uploadForPart returns the upload to which a request adds a part. The upload determines the encryption.
func (a *API) uploadForPart(ctx context.Context, req *edge.Request) (objects.Upload, error) {
	up, err := a.backend.Upload(ctx, req.Bucket, req.Key, req.UploadID)
	if err == nil {
		err = requireCustomerKey(ctx, up.Meta.Encryption)
	}
	if err == nil && up.Meta.Encryption.Mode == objects.Unencrypted && req.Header.Has(sse.Header) {
		err = &objects.Error{Kind: objects.KindKeyNotApplicable, Op: "encrypt"}
	}
	return up, uploadKeyError(req, err)
}

// uploadKeyError is like backendError, for a call whose only customer key is that of an upload.
func uploadKeyError(req *edge.Request, err error) error {
	if err == nil {
		return nil
	}
	switch objects.KindOf(err) {
	case objects.KindKeyRequired:
		return s3err.NewMessage(s3err.InvalidRequest,
			"The multipart upload initiate requested encryption. Subsequent part requests must include the appropriate encryption parameters.")
	case objects.KindWrongKey, objects.KindKeyNotApplicable:
		return s3err.NewMessage(s3err.InvalidRequest, "The provided encryption parameters did not match the ones used originally.")
	}
	return backendError(req, err)
}

// keyError maps the errors of encryption.
func keyError(e *objects.Error) *s3err.Error {
	switch e.Kind {
	case objects.KindKeyRequired:
		return s3err.NewMessage(s3err.InvalidRequest,
			"The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.")
	case objects.KindWrongKey:
		return s3err.NewMessage(s3err.AccessDenied, sse.CustomerRequests+"must provide the correct secret key.")
	case objects.KindKeyNotApplicable:
		return s3err.NewMessage(s3err.InvalidRequest, "The encryption parameters are not applicable to this object.")
	case objects.KindKeyNotFound:
		return s3err.NewMessage(s3err.KMSNotFound, "Invalid keyId: "+e.Detail+". The operator can create it with `catena kms create`.")
	case objects.KindKeyDisabled:
		return s3err.NewMessage(s3err.KMSDisabled, "The request is refused: "+e.Detail+". The operator can enable it with `catena kms enable`.")
	}
	return uploadError(e)
}

// setEncryption adds the headers that describe the encryption of an object or an upload.
func (a *API) setEncryption(r *edge.Response, req *edge.Request, e objects.Encryption) *edge.Response {
	switch e.Mode {
	case objects.SSEC:
		setIfNotEmpty(r.Set(sse.CustomerAlgorithmHeader, sse.AES256), sse.CustomerMD5Header, req.Header.Get(sse.CustomerMD5Header))
	case objects.SSEKMS:
		r.Set(sse.KeyIDHeader, sse.KeyOf(e).ARN(a.cfg.Region))
		if e.BucketKey {
			r.Set(sse.BucketKeyHeader, "true")
		}
		if req.Header.Get(sse.ContextHeader) == e.Context { // Amazon returns it only to the writer
			setIfNotEmpty(r, sse.ContextHeader, e.Context)
		}
	}
	return setIfNotEmpty(r, sse.Header, sse.Algorithm(e.Mode))
}
