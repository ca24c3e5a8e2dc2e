package s3api

import (
	"context"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

func (a *API) showACL(b *access.Bucket) *edge.Response { return a.encodeACL(b.Owner, b.Grants()) }

func (a *API) putBucketACL(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	acl, err := a.authorizeACL(ctx, req)
	if err != nil {
		return nil, err
	}
	return a.editAccess(ctx, req, 200, func(s *access.Settings) error {
		if !s.ACLsEnabled() && permitOf(req).Bucket().IsAlreadyPrivate(acl) {
			return nil
		}
		s.ACL = acl
		return s.CheckACLChange(acl)
	})
}

func (a *API) getObjectACL(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	info, err := a.head(ctx, req)
	if err != nil {
		return nil, err
	}
	b := permitOf(req).Bucket()
	return setReadVersion(a.encodeACL(b.ObjectOwner(info.Meta.Owner), b.ObjectGrants(&info.Meta)), req, &info), nil
}

// putObjectACL makes the change depend on the object's owner. Otherwise it could share an object that another account has
// just written.
func (a *API) putObjectACL(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	acl, err := a.authorizeACL(ctx, req)
	if err != nil {
		return nil, err
	}
	info, err := a.head(ctx, req)
	if err != nil {
		return nil, err
	}
	b, err := a.authorizer.LoadBucket(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	switch isRedundant, err := permitOf(req).CheckObjectACL(ctx, b, &info.Meta, acl); {
	case err != nil:
		return nil, backendError(req, err)
	case isRedundant:
		return setReadVersion(&edge.Response{}, req, &info), nil
	}
	return a.update(ctx, req, objects.Update{ACL: string(acl), IfOwner: info.Meta.Owner}, 200)
}

// authorizeACL returns the ACL that a request sets, once conditions on it have been checked.
func (a *API) authorizeACL(ctx context.Context, req *edge.Request) (access.ACL, error) {
	acl, err := a.decodeACL(ctx, req)
	if err != nil {
		return "", err
	}
	return acl, backendError(req, permitOf(req).AuthorizeBody(ctx, access.Body{ACL: acl}))
}

// decodeACL returns the ACL that a request has either in its headers or in its body.
func (a *API) decodeACL(ctx context.Context, req *edge.Request) (access.ACL, error) {
	doc, err := decodeBody(ctx, a.docs, req, s3xml.DecodeAccessControlPolicy)
	switch inHeaders := permitOf(req).ACL(); {
	case isEmptyDocument(err) && inHeaders == "":
		return "", s3err.New(s3err.MissingSecurityHeader).With("MissingHeaderName", "x-amz-acl")
	case isEmptyDocument(err):
		return inHeaders, nil
	case err != nil:
		return "", err
	case inHeaders != "":
		return "", s3err.New(s3err.UnexpectedContent)
	}
	return access.NewACL(doc.Grants)
}

func (a *API) encodeACL(owner string, grants []s3xml.Grant) *edge.Response {
	for i := range grants {
		grants[i].DisplayName = a.accountElement(grants[i].ID).DisplayName
	}
	return a.docs.encode(&s3xml.AccessControlPolicy{Owner: a.accountElement(owner), Grants: grants})
}

// accountElement returns the Owner element for a canonical id.
func (a *API) accountElement(id string) s3xml.Owner {
	account, _ := a.cfg.Directory.Account(id)
	return s3xml.Owner{ID: id, DisplayName: account.Name}
}

// ownerElement returns the Owner element of an object in the request's bucket. stored is the owner in its row.
func (a *API) ownerElement(req *edge.Request, stored string) s3xml.Owner {
	id := permitOf(req).Bucket().ObjectOwner(stored)
	if id == req.Principal.ID {
		return s3xml.Owner{ID: id, DisplayName: req.Principal.DisplayName}
	}
	return a.accountElement(id)
}

func (a *API) showOwnership(b *access.Bucket) *edge.Response {
	if b.Ownership == access.NoOwnershipControls {
		return nil
	}
	return a.docs.encode(s3xml.OwnershipControls(b.Ownership))
}

func (a *API) putOwnership(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	doc, err := decodeBody(ctx, a.docs, req, s3xml.DecodeOwnershipControls)
	if err != nil {
		return nil, err
	}
	return a.editAccess(ctx, req, 200, func(s *access.Settings) error {
		s.Ownership = access.Ownership(doc)
		if err := permitOf(req).Bucket().CheckNewOwnership(s.Ownership); err != nil {
			return err
		}
		return s.CheckOwnership(permitOf(req).Bucket().Owner)
	})
}

// newBucketAccess returns the access settings that a CreateBucket asks for.
func (a *API) newBucketAccess(req *edge.Request) (access.Settings, error) {
	const header = "x-amz-object-ownership"
	s := access.Settings{Ownership: a.cfg.Ownership}
	if acl := permitOf(req).ACL(); acl.GrantsToOthers() {
		s.ACL = acl
	}
	if text, ok := req.Header.Lookup(header); ok {
		if s.Ownership = access.Ownership(text); !s.Ownership.IsValid() {
			return s, s3err.InvalidArg(header, text, "Invalid x-amz-object-ownership header")
		}
	}
	return s, s.CheckOwnership(req.Principal.ID)
}
