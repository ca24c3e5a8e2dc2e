package access

import (
	"strings"

	"catena/s3api/bucketsetting"
	"catena/s3api/edge"
	"catena/s3api/route"
)

// action is what a policy must allow.
type action struct {
	name string
	// ofVersion, if set, replaces name when the request specifies a version.
	ofVersion string
	// onObject is set if the action applies to an existing object, whose owner, ACL and tags affect the decision.
	onObject bool
	// permission is the ACL permission that allows the action, or empty if there is none. It is looked up in the object's ACL if
	// onObject is set, and in the bucket's otherwise.
	permission string
	// onPolicy is set if the action reads or changes a bucket's policy.
	onPolicy bool
	// onUpload is set if permission counts only for the uploads of the caller's account.
	onUpload bool
	// isImplied is set if the action needs no Allow of its own. A Deny still applies.
	isImplied bool
	// needsIdentity is set if a bucket's policy cannot allow the action.
	needsIdentity bool
}

// Actions that several operations need.
var (
	listBucket       = action{name: "s3:ListBucket", permission: read}
	putObject        = action{name: "s3:PutObject", permission: write}
	deleteObject     = action{name: "s3:DeleteObject", ofVersion: "s3:DeleteObjectVersion", permission: write}
	getObject        = action{name: "s3:GetObject", ofVersion: "s3:GetObjectVersion", onObject: true, permission: read}
	getTags          = action{name: "s3:GetObjectTagging", ofVersion: "s3:GetObjectVersionTagging", onObject: true}
	getAttributes    = action{name: "s3:GetObjectAttributes", ofVersion: "s3:GetObjectVersionAttributes", onObject: true, isImplied: true}
	putNewTags       = action{name: "s3:PutObjectTagging"}
	putNewACL        = action{name: "s3:PutObjectAcl", permission: write}
	bypassGovernance = action{name: "s3:BypassGovernanceRetention"}
)

// actions maps each operation to its action. An operation without one is refused. It is read-only.
var actions = withSettings(map[route.Operation]action{
	route.ListBuckets:          {name: "s3:ListAllMyBuckets"},
	route.CreateBucket:         {name: "s3:CreateBucket"},
	route.DeleteBucket:         {name: "s3:DeleteBucket"},
	route.HeadBucket:           listBucket,
	route.ListObjects:          listBucket,
	route.ListObjectsV2:        listBucket,
	route.ListObjectVersions:   {name: "s3:ListBucketVersions", permission: read},
	route.ListMultipartUploads: {name: "s3:ListBucketMultipartUploads", permission: read},

	route.GetObject:               getObject,
	route.HeadObject:              getObject,
	route.GetObjectAttributes:     getObject,
	route.PutObject:               putObject,
	route.PostObject:              putObject,
	route.CopyObject:              putObject,
	route.CreateMultipartUpload:   putObject,
	route.UploadPart:              putObject,
	route.UploadPartCopy:          putObject,
	route.CompleteMultipartUpload: putObject,
	route.AbortMultipartUpload:    {name: "s3:AbortMultipartUpload", permission: write, onUpload: true},
	route.ListParts:               {name: "s3:ListMultipartUploadParts", permission: write, onUpload: true},
	route.DeleteObject:            deleteObject,
	route.DeleteObjects:           deleteObject,

	route.GetObjectTagging:    getTags,
	route.PutObjectTagging:    {name: "s3:PutObjectTagging", ofVersion: "s3:PutObjectVersionTagging", onObject: true},
	route.DeleteObjectTagging: {name: "s3:DeleteObjectTagging", ofVersion: "s3:DeleteObjectVersionTagging", onObject: true},
	route.GetObjectAcl:        {name: "s3:GetObjectAcl", ofVersion: "s3:GetObjectVersionAcl", onObject: true, permission: readACL},
	route.PutObjectAcl:        {name: "s3:PutObjectAcl", ofVersion: "s3:PutObjectVersionAcl", onObject: true, permission: writeACL},
	route.GetObjectRetention:  {name: "s3:GetObjectRetention"},
	route.PutObjectRetention:  {name: "s3:PutObjectRetention"},
	route.GetObjectLegalHold:  {name: "s3:GetObjectLegalHold"},
	route.PutObjectLegalHold:  {name: "s3:PutObjectLegalHold"},

	route.ListenBucketNotification: listenToBucket,
	route.ListenNotification:       listenToAccount,

	route.GetBucketLocation:     {name: "s3:GetBucketLocation"},
	route.GetBucketPolicyStatus: {name: "s3:GetBucketPolicyStatus"},
	route.ListTagsForResource:   {name: "s3:ListTagsForResource"},
	route.TagResource:           {name: "s3:TagResource"},
	route.UntagResource:         {name: "s3:UntagResource"},
})

// withSettings adds the operations on the settings of buckets.
func withSettings(all map[route.Operation]action) map[route.Operation]action {
	permissions := map[route.Operation]string{route.GetBucketAcl: readACL, route.PutBucketAcl: writeACL}
	for _, op := range route.Operations() {
		if s, method := bucketsetting.Of(op); s != nil {
			all[op] = action{name: s.Action(method), permission: permissions[op], onPolicy: s == bucketsetting.Policy}
		}
	}
	return all
}

// forVersion returns the variant of a that applies to a specific version. It returns a unchanged if version is empty.
func (a action) forVersion(version string) action {
	if version != "" && a.ofVersion != "" {
		a.name = a.ofVersion
		if a.permission == write { // no ACL allows destroying a version
			a.permission = ""
		}
	}
	return a
}

// createsObject reports whether the headers of an operation describe a new object.
func createsObject(op route.Operation) bool {
	return op == route.PutObject || op == route.PostObject || op == route.CopyObject || op == route.CreateMultipartUpload
}

// continuesUpload reports whether an operation writes to an existing multipart upload.
func continuesUpload(op route.Operation) bool {
	return op == route.UploadPart || op == route.UploadPartCopy || op == route.CompleteMultipartUpload
}

// needsSignature reports whether no policy can allow an operation for anonymous callers, as at Amazon.
func needsSignature(op route.Operation) bool {
	return op == route.CreateMultipartUpload || op == route.CopyObject || op == route.UploadPartCopy
}

func takesACL(op route.Operation) bool {
	return createsObject(op) || op == route.CreateBucket || op == route.PutBucketAcl || op == route.PutObjectAcl
}

func isTrue(req *edge.Request, header string) bool {
	return strings.EqualFold(req.Header.Get(header), "true")
}

// extraActions returns the actions that the headers of a request need in addition to that of its operation.
func extraActions(req *edge.Request, acl ACL) (extra []action) {
	addIf := func(needed bool, a ...action) {
		if needed {
			extra = append(extra, a...)
		}
	}
	h, shares := req.Header, acl.GrantsToOthers()
	switch op := req.Op; {
	case createsObject(op):
		addIf(shares, putNewACL)
		addIf(h.Get("x-amz-tagging") != "", putNewTags)
		addIf(h.Has("x-amz-object-lock-mode"), actions[route.PutObjectRetention])
		addIf(h.Has("x-amz-object-lock-legal-hold"), actions[route.PutObjectLegalHold])
		addIf(comparesObject(req), getObject)
	case op == route.CompleteMultipartUpload, op == route.DeleteObject:
		addIf(comparesObject(req), getObject)
	case op == route.GetObjectAttributes:
		return []action{getAttributes}
	case op.IsListen():
		return listenActions(req)
	case op == route.CreateBucket:
		addIf(shares, actions[route.PutBucketAcl])
		addIf(h.Has("x-amz-object-ownership"), actions[route.PutBucketOwnershipControls])
		addIf(isTrue(req, "x-amz-bucket-object-lock-enabled"), actions[route.PutObjectLockConfiguration], actions[route.PutBucketVersioning])
	}
	return extra
}

// namesIgnoredClass reports whether a new object gets the default class although the request names one.
func namesIgnoredClass(req *edge.Request) bool {
	class := req.Header.Get("x-amz-storage-class")
	return createsObject(req.Op) && class != "" && class != "STANDARD" && class != "STANDARD_IA"
}

// comparesObject reports whether the outcome of a write reveals the ETag, size or time of the existing object.
func comparesObject(req *edge.Request) bool {
	for _, name := range [...]string{"if-match", "if-none-match", "x-amz-if-match-size", "x-amz-if-match-last-modified-time"} {
		if v := req.Header.Get(name); v != "" && v != "*" {
			return true
		}
	}
	return false
}
