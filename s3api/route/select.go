package route

import (
	"maps"
	"slices"
	"strings"

	"catena/s3api/s3err"
)

// subresource is a query parameter that selects the operation. A method without an operation is
// not allowed.
type subresource struct {
	bucket methods // for /BUCKET; nil if buckets have no such subresource
	object methods // for /BUCKET/KEY; nil if objects have no such subresource
}

type methods map[string]Operation

func get(op Operation) methods { return methods{"GET": op} }

func config(get, put, del Operation) methods {
	m := methods{"GET": get, "PUT": put}
	if del != None {
		m["DELETE"] = del
	}
	return m
}

// subresources has all subresources by name. It is read-only.
var subresources = map[string]subresource{
	"abac":                   {config(GetBucketAbac, PutBucketAbac, None), nil},
	"accelerate":             {config(GetBucketAccelerateConfiguration, PutBucketAccelerateConfiguration, None), nil},
	"acl":                    {config(GetBucketAcl, PutBucketAcl, None), config(GetObjectAcl, PutObjectAcl, None)},
	"analytics":              {config(GetBucketAnalyticsConfiguration, PutBucketAnalyticsConfiguration, DeleteBucketAnalyticsConfiguration), nil},
	"attributes":             {nil, get(GetObjectAttributes)},
	"cors":                   {config(GetBucketCors, PutBucketCors, DeleteBucketCors), nil},
	"delete":                 {methods{"POST": DeleteObjects}, nil},
	"encryption":             {config(GetBucketEncryption, PutBucketEncryption, DeleteBucketEncryption), methods{"PUT": UpdateObjectEncryption}},
	"intelligent-tiering":    {config(GetBucketIntelligentTieringConfiguration, PutBucketIntelligentTieringConfiguration, DeleteBucketIntelligentTieringConfiguration), nil},
	"inventory":              {config(GetBucketInventoryConfiguration, PutBucketInventoryConfiguration, DeleteBucketInventoryConfiguration), nil},
	"legal-hold":             {nil, config(GetObjectLegalHold, PutObjectLegalHold, None)},
	"lifecycle":              {config(GetBucketLifecycleConfiguration, PutBucketLifecycleConfiguration, DeleteBucketLifecycle), nil},
	"location":               {get(GetBucketLocation), nil},
	"logging":                {config(GetBucketLogging, PutBucketLogging, None), nil},
	"metadataConfiguration":  {methods{"GET": GetBucketMetadataConfiguration, "POST": CreateBucketMetadataConfiguration, "DELETE": DeleteBucketMetadataConfiguration}, nil},
	"metadataInventoryTable": {methods{"PUT": UpdateBucketMetadataInventoryTableConfiguration}, nil},
	"metadataJournalTable":   {methods{"PUT": UpdateBucketMetadataJournalTableConfiguration}, nil},
	"metadataTable":          {methods{"GET": GetBucketMetadataTableConfiguration, "POST": CreateBucketMetadataTableConfiguration, "DELETE": DeleteBucketMetadataTableConfiguration}, nil},
	"metrics":                {config(GetBucketMetricsConfiguration, PutBucketMetricsConfiguration, DeleteBucketMetricsConfiguration), nil},
	"notification":           {config(GetBucketNotificationConfiguration, PutBucketNotificationConfiguration, None), nil},
	"object-lock":            {config(GetObjectLockConfiguration, PutObjectLockConfiguration, None), nil},
	"ownershipControls":      {config(GetBucketOwnershipControls, PutBucketOwnershipControls, DeleteBucketOwnershipControls), nil},
	"policy":                 {config(GetBucketPolicy, PutBucketPolicy, DeleteBucketPolicy), nil},
	"policyStatus":           {get(GetBucketPolicyStatus), nil},
	"publicAccessBlock":      {config(GetPublicAccessBlock, PutPublicAccessBlock, DeletePublicAccessBlock), nil},
	"renameObject":           {nil, methods{"PUT": RenameObject}},
	"replication":            {config(GetBucketReplication, PutBucketReplication, DeleteBucketReplication), nil},
	"requestPayment":         {config(GetBucketRequestPayment, PutBucketRequestPayment, None), nil},
	"restore":                {nil, methods{"POST": RestoreObject}},
	"retention":              {nil, config(GetObjectRetention, PutObjectRetention, None)},
	"select":                 {nil, methods{"POST": SelectObjectContent}},
	"session":                {get(CreateSession), nil},
	"tagging":                {config(GetBucketTagging, PutBucketTagging, DeleteBucketTagging), config(GetObjectTagging, PutObjectTagging, DeleteObjectTagging)},
	"torrent":                {nil, get(GetObjectTorrent)},
	"uploadId":               {nil, methods{"GET": ListParts, "PUT": UploadPart, "POST": CompleteMultipartUpload, "DELETE": AbortMultipartUpload}},
	"uploads":                {get(ListMultipartUploads), methods{"POST": CreateMultipartUpload}},
	"versioning":             {config(GetBucketVersioning, PutBucketVersioning, None), nil},
	"versions":               {get(ListObjectVersions), nil},
	"website":                {config(GetBucketWebsite, PutBucketWebsite, DeleteBucketWebsite), nil},
}

// Subresources returns the names of the query parameters that select an operation, sorted.
func Subresources() []string { return slices.Sorted(maps.Keys(subresources)) }

// OnBucket returns the operation that a method has on a subresource of a bucket, or None.
func OnBucket(subresource, method string) Operation { return subresources[subresource].bucket[method] }

// selectOperation sets r.Op or returns an error.
func (r *Request) selectOperation(in Input) error {
	if r.Method == "OPTIONS" {
		r.Op = OptionsPreflight
		return nil
	}
	name, err := r.querySubresource()
	if err != nil {
		return err
	}
	switch {
	case name != "":
		err = r.selectBySubresource(name, in)
	case r.Bucket == "" && (r.Method == "POST" && in.URLEncoded || (r.Method == "GET" || r.Method == "POST") && r.Query.Has("Action")):
		r.Op = QueryAPI
	case r.Key == "" && r.Method == "GET" && r.Query.Has("events"):
		r.selectListen()
	case r.Bucket == "":
		err = r.selectOnService()
	case r.Key == "":
		err = r.selectOnBucket(in)
	default:
		err = r.selectOnObject(in)
	}
	if err == nil && r.Op == None {
		err = r.notAllowed()
	}
	if err == nil && name == "" {
		err = r.refuseUnknownSubresource()
	}
	return err
}

// newerSubresources are subresources of Amazon's and MinIO's that have no Operation. It is read-only.
var newerSubresources = []string{"annotation", "default-storage-class", "metadataAnnotationTable", "part", "replication-check"}

// refuseUnknownSubresource returns an error if a request that looks like a plain operation may be meant as another one.
// Amazon keeps adding subresources, and a PUT or DELETE of one must not replace or delete the object. A subresource has no
// value. Reads may have any such parameter, for example to bypass a cache.
func (r *Request) refuseUnknownSubresource() error {
	isWrite := r.Method == "PUT" || r.Method == "DELETE"
	for i := range r.Query {
		p := &r.Query[i]
		if p.Value == "" && (slices.Contains(newerSubresources, p.Name) || isWrite && !isOrdinaryParam(p.Name)) {
			return s3err.NewMessage(s3err.NotImplemented, "The subresource "+printable(p.Name)+" is not implemented.")
		}
	}
	return nil
}

// isOrdinaryParam reports whether a query parameter is known not to be a subresource. Presigned URLs can contain headers.
func isOrdinaryParam(name string) bool {
	name = strings.ToLower(name)
	return strings.HasPrefix(name, "x-") || strings.HasPrefix(name, "content-") ||
		slices.Contains([]string{"", "versionid", "partnumber", "awsaccesskeyid", "signature", "expires"}, name)
}

func (r *Request) notAllowed() error {
	err := s3err.New(s3err.MethodNotAllowed)
	if r.Bucket == "" {
		err = err.WithMessage(err.Message + r.hostHint())
	}
	return err.With("Method", r.Method).With("ResourceType", r.resourceType())
}

// notApplicable returns the error for a parameter that does not apply to the resource.
func (r *Request) notApplicable(name string) error {
	hint := ""
	if r.Bucket == "" {
		hint = r.hostHint()
	}
	return s3err.NewMessage(s3err.InvalidRequest, "The query parameter "+name+" does not apply to this resource."+hint)
}

func (r *Request) resourceType() string {
	switch {
	case r.Bucket == "":
		return "SERVICE"
	case r.Key == "":
		return "BUCKET"
	}
	return "OBJECT"
}

// querySubresource returns the name of the subresource in the query, or "". Two different ones are
// an error.
func (r *Request) querySubresource() (found string, err error) {
	for i := range r.Query {
		name := r.Query[i].Name
		if _, ok := subresources[name]; !ok || name == found {
			continue
		}
		if found != "" {
			return "", s3err.InvalidArg("ResourceType", name,
				"Conflicting query string parameters: "+found+", "+name)
		}
		found = name
	}
	return found, nil
}

func (r *Request) selectBySubresource(name string, in Input) error {
	sub := subresources[name]
	table, other := sub.object, sub.bucket
	if r.Key == "" {
		table, other = other, table
	}
	// The client may have confused a bucket with an object. It must get an error, and not the
	// plain operation.
	if table == nil || r.Bucket == "" || (table[r.Method] == None && other[r.Method] != None) {
		return r.notApplicable(name)
	}
	r.Op = table[r.Method]
	switch r.Op {
	case UploadPart:
		switch {
		case !r.Query.Has("partNumber"):
			r.Op = None
		case r.hasCopySource(in):
			r.Op = UploadPartCopy
		}
	case GetBucketAnalyticsConfiguration, GetBucketInventoryConfiguration,
		GetBucketMetricsConfiguration, GetBucketIntelligentTieringConfiguration:
		if !r.Query.Has("id") {
			r.Op = r.Op.listForm()
		}
	}
	return nil
}

// hasCopySource reports whether the request names a source. The SDK for JavaScript moves the header into a presigned URL.
func (r *Request) hasCopySource(in Input) bool {
	_, inQuery := r.Query.LookupHeader("x-amz-copy-source")
	return in.CopySource || inQuery
}

// listForm returns the operation that lists all configurations of a kind.
func (op Operation) listForm() Operation {
	switch op {
	case GetBucketAnalyticsConfiguration:
		return ListBucketAnalyticsConfigurations
	case GetBucketInventoryConfiguration:
		return ListBucketInventoryConfigurations
	case GetBucketMetricsConfiguration:
		return ListBucketMetricsConfigurations
	case GetBucketIntelligentTieringConfiguration:
		return ListBucketIntelligentTieringConfigurations
	}
	return op
}

// selectOnService ignores spare parameters, unless the client may have put a bucket into the host name. It would then take a list
// of buckets for an empty list of objects. max-keys is no sign of that: WinSCP logs in with it.
func (r *Request) selectOnService() error {
	if r.Method == "GET" {
		r.Op = ListBuckets
	}
	for _, name := range []string{"list-type", "marker", "delimiter", "encoding-type"} {
		if r.ForeignHost != "" && r.Query.Has(name) {
			return r.notApplicable(name)
		}
	}
	return nil
}

// selectListen selects MinIO's listen call. Its parameter "events" is no subresource, because it is repeated.
func (r *Request) selectListen() {
	r.Op = ListenBucketNotification
	if r.Bucket == "" {
		r.Op = ListenNotification
	}
}

func (r *Request) selectOnBucket(in Input) error {
	switch r.Method {
	case "GET":
		return r.selectListing()
	case "HEAD":
		r.Op = HeadBucket
	case "PUT":
		r.Op = CreateBucket
	case "DELETE":
		r.Op = DeleteBucket
	case "POST":
		if in.Form {
			r.Op = PostObject
		}
	}
	return nil
}

func (r *Request) selectListing() error {
	switch text := r.Query.Get("list-type"); text {
	case "", "1":
		r.Op = ListObjects
	case "2":
		r.Op = ListObjectsV2
	default:
		return s3err.InvalidArg("list-type", printable(text), "Invalid List Type specified in Request")
	}
	return nil
}

func (r *Request) selectOnObject(in Input) error {
	switch r.Method {
	case "GET":
		r.Op = GetObject
	case "HEAD":
		r.Op = HeadObject
	case "DELETE":
		r.Op = DeleteObject
	case "PUT":
		if r.Query.Has("partNumber") {
			return s3err.InvalidArg("uploadId", "", "This operation does not accept a partNumber without an uploadId.")
		}
		if r.Op = PutObject; r.hasCopySource(in) {
			r.Op = CopyObject
		}
	}
	return nil
}
