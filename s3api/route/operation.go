package route

// Operation is an operation of the S3 API, with Amazon's name. The zero value is None.
type Operation uint8

// Support is how this store supports an operation.
type Support uint8

// The kinds of support.
const (
	// Unimplemented operations get 501 NotImplemented after the signature was checked.
	Unimplemented Support = iota
	// NotSet operations read a configuration that cannot be set. If the bucket (and key) exists,
	// they report that it is not set.
	NotSet
	// Implemented operations work like Amazon's.
	Implemented
)

// The operations. Their numbers never change, and the method Support depends on their order.
const (
	None Operation = iota
	// QueryAPI is any call of the IAM and STS APIs. Its parameters name the action.
	QueryAPI
	ListBuckets
	CreateBucket
	HeadBucket
	DeleteBucket
	GetBucketLocation
	PutObject
	GetObject
	HeadObject
	DeleteObject
	DeleteObjects
	CopyObject
	ListObjects
	ListObjectsV2
	CreateMultipartUpload
	UploadPart
	UploadPartCopy
	CompleteMultipartUpload
	AbortMultipartUpload
	ListParts
	ListMultipartUploads
	GetObjectAttributes
	GetBucketVersioning
	PutBucketVersioning
	ListObjectVersions
	GetBucketTagging
	PutBucketTagging
	DeleteBucketTagging
	GetObjectTagging
	PutObjectTagging
	DeleteObjectTagging
	GetObjectLockConfiguration
	PutObjectLockConfiguration
	GetObjectRetention
	PutObjectRetention
	GetObjectLegalHold
	PutObjectLegalHold
	ListTagsForResource
	TagResource
	UntagResource
	GetBucketAcl
	PutBucketAcl
	GetObjectAcl
	PutObjectAcl
	GetBucketPolicy
	PutBucketPolicy
	DeleteBucketPolicy
	GetBucketPolicyStatus
	GetBucketOwnershipControls
	PutBucketOwnershipControls
	DeleteBucketOwnershipControls
	GetPublicAccessBlock
	PutPublicAccessBlock
	DeletePublicAccessBlock
	GetBucketCors
	PutBucketCors
	DeleteBucketCors
	PostObject
	OptionsPreflight
	GetBucketLifecycleConfiguration
	PutBucketLifecycleConfiguration
	DeleteBucketLifecycle
	GetBucketEncryption

	// The NotSet operations, unless Support names them.
	GetBucketReplication
	GetBucketWebsite
	GetBucketLogging
	GetBucketNotificationConfiguration
	GetBucketAccelerateConfiguration
	GetBucketRequestPayment

	PutBucketEncryption
	DeleteBucketEncryption

	// The Unimplemented operations, unless Support names them.
	PutBucketReplication
	DeleteBucketReplication
	PutBucketWebsite
	DeleteBucketWebsite
	PutBucketLogging
	PutBucketNotificationConfiguration
	PutBucketAccelerateConfiguration
	PutBucketRequestPayment
	GetBucketAnalyticsConfiguration
	PutBucketAnalyticsConfiguration
	DeleteBucketAnalyticsConfiguration
	GetBucketInventoryConfiguration
	PutBucketInventoryConfiguration
	DeleteBucketInventoryConfiguration
	GetBucketMetricsConfiguration
	PutBucketMetricsConfiguration
	DeleteBucketMetricsConfiguration
	GetBucketIntelligentTieringConfiguration
	PutBucketIntelligentTieringConfiguration
	DeleteBucketIntelligentTieringConfiguration
	ListBucketAnalyticsConfigurations
	ListBucketInventoryConfigurations
	ListBucketMetricsConfigurations
	ListBucketIntelligentTieringConfigurations
	GetBucketMetadataConfiguration
	CreateBucketMetadataConfiguration
	DeleteBucketMetadataConfiguration
	GetBucketMetadataTableConfiguration
	CreateBucketMetadataTableConfiguration
	DeleteBucketMetadataTableConfiguration
	UpdateBucketMetadataInventoryTableConfiguration
	UpdateBucketMetadataJournalTableConfiguration
	GetBucketAbac
	PutBucketAbac
	CreateSession
	GetObjectTorrent
	RestoreObject
	SelectObjectContent
	RenameObject
	UpdateObjectEncryption

	// MinIO's live streams of events, for a bucket and for all buckets of the caller's account.
	ListenBucketNotification
	ListenNotification

	endOfOperations
)

// Extension is any request of another API that shares the port: see Input.Extension. Operations omits it.
const Extension Operation = 255

// QueueAPI is any call of the SQS API: see Input.Queue. Operations omits it.
const QueueAPI Operation = 254

// IsCall reports whether the operation is a call of IAM, STS or SQS. Its signature covers the body, and no header has the body's hash.
func (op Operation) IsCall() bool { return op == QueryAPI || op == QueueAPI }

// Operations returns all operations.
func Operations() []Operation {
	all := make([]Operation, 0, endOfOperations)
	for op := None + 1; op < endOfOperations; op++ {
		all = append(all, op)
	}
	return all
}

// Support returns how this store supports the operation.
func (op Operation) Support() Support {
	const firstNotSet, firstUnimplemented = GetBucketReplication, PutBucketReplication
	switch op {
	case Extension, ListenBucketNotification, ListenNotification, QueueAPI, PutBucketEncryption, DeleteBucketEncryption: // implemented after they got their numbers
		return Implemented
	case GetBucketNotificationConfiguration, PutBucketNotificationConfiguration, GetBucketReplication, PutBucketReplication, DeleteBucketReplication:
		return Implemented
	case GetBucketWebsite, PutBucketWebsite, DeleteBucketWebsite:
		return Implemented
	}
	switch {
	case op == None || op >= firstUnimplemented:
		return Unimplemented
	case op >= firstNotSet:
		return NotSet
	}
	return Implemented
}

// IsListen reports whether the operation is a live stream of events.
func (op Operation) IsListen() bool {
	return op == ListenBucketNotification || op == ListenNotification
}

// String returns Amazon's name of the operation, or "None" for the zero value.
func (op Operation) String() string {
	switch {
	case op == Extension:
		return "Extension"
	case op == QueueAPI:
		return "QueueAPI"
	case op >= endOfOperations:
		return "Operation(?)"
	}
	return operationNames[op]
}

// operationNames is read-only.
var operationNames = [endOfOperations]string{
	None:                                            "None",
	QueryAPI:                                        "QueryAPI",
	ListBuckets:                                     "ListBuckets",
	CreateBucket:                                    "CreateBucket",
	HeadBucket:                                      "HeadBucket",
	DeleteBucket:                                    "DeleteBucket",
	GetBucketLocation:                               "GetBucketLocation",
	PutObject:                                       "PutObject",
	GetObject:                                       "GetObject",
	HeadObject:                                      "HeadObject",
	DeleteObject:                                    "DeleteObject",
	DeleteObjects:                                   "DeleteObjects",
	CopyObject:                                      "CopyObject",
	ListObjects:                                     "ListObjects",
	ListObjectsV2:                                   "ListObjectsV2",
	CreateMultipartUpload:                           "CreateMultipartUpload",
	UploadPart:                                      "UploadPart",
	UploadPartCopy:                                  "UploadPartCopy",
	CompleteMultipartUpload:                         "CompleteMultipartUpload",
	AbortMultipartUpload:                            "AbortMultipartUpload",
	ListParts:                                       "ListParts",
	ListMultipartUploads:                            "ListMultipartUploads",
	GetObjectAttributes:                             "GetObjectAttributes",
	GetBucketVersioning:                             "GetBucketVersioning",
	GetBucketAcl:                                    "GetBucketAcl",
	GetObjectAcl:                                    "GetObjectAcl",
	GetBucketTagging:                                "GetBucketTagging",
	GetObjectTagging:                                "GetObjectTagging",
	GetBucketLifecycleConfiguration:                 "GetBucketLifecycleConfiguration",
	GetBucketCors:                                   "GetBucketCors",
	GetBucketPolicy:                                 "GetBucketPolicy",
	GetBucketPolicyStatus:                           "GetBucketPolicyStatus",
	GetBucketEncryption:                             "GetBucketEncryption",
	GetBucketReplication:                            "GetBucketReplication",
	GetBucketWebsite:                                "GetBucketWebsite",
	GetBucketLogging:                                "GetBucketLogging",
	GetBucketNotificationConfiguration:              "GetBucketNotificationConfiguration",
	GetBucketAccelerateConfiguration:                "GetBucketAccelerateConfiguration",
	GetBucketRequestPayment:                         "GetBucketRequestPayment",
	GetBucketOwnershipControls:                      "GetBucketOwnershipControls",
	GetPublicAccessBlock:                            "GetPublicAccessBlock",
	GetObjectLockConfiguration:                      "GetObjectLockConfiguration",
	GetObjectLegalHold:                              "GetObjectLegalHold",
	GetObjectRetention:                              "GetObjectRetention",
	ListObjectVersions:                              "ListObjectVersions",
	PutBucketVersioning:                             "PutBucketVersioning",
	PutBucketAcl:                                    "PutBucketAcl",
	PutObjectAcl:                                    "PutObjectAcl",
	PutBucketTagging:                                "PutBucketTagging",
	DeleteBucketTagging:                             "DeleteBucketTagging",
	PutObjectTagging:                                "PutObjectTagging",
	DeleteObjectTagging:                             "DeleteObjectTagging",
	PutBucketLifecycleConfiguration:                 "PutBucketLifecycleConfiguration",
	DeleteBucketLifecycle:                           "DeleteBucketLifecycle",
	PutBucketCors:                                   "PutBucketCors",
	DeleteBucketCors:                                "DeleteBucketCors",
	PutBucketPolicy:                                 "PutBucketPolicy",
	DeleteBucketPolicy:                              "DeleteBucketPolicy",
	PutBucketEncryption:                             "PutBucketEncryption",
	DeleteBucketEncryption:                          "DeleteBucketEncryption",
	PutBucketReplication:                            "PutBucketReplication",
	DeleteBucketReplication:                         "DeleteBucketReplication",
	PutBucketWebsite:                                "PutBucketWebsite",
	DeleteBucketWebsite:                             "DeleteBucketWebsite",
	PutBucketLogging:                                "PutBucketLogging",
	PutBucketNotificationConfiguration:              "PutBucketNotificationConfiguration",
	PutBucketAccelerateConfiguration:                "PutBucketAccelerateConfiguration",
	PutBucketRequestPayment:                         "PutBucketRequestPayment",
	PutBucketOwnershipControls:                      "PutBucketOwnershipControls",
	DeleteBucketOwnershipControls:                   "DeleteBucketOwnershipControls",
	PutPublicAccessBlock:                            "PutPublicAccessBlock",
	DeletePublicAccessBlock:                         "DeletePublicAccessBlock",
	PutObjectLockConfiguration:                      "PutObjectLockConfiguration",
	PutObjectLegalHold:                              "PutObjectLegalHold",
	PutObjectRetention:                              "PutObjectRetention",
	GetBucketAnalyticsConfiguration:                 "GetBucketAnalyticsConfiguration",
	PutBucketAnalyticsConfiguration:                 "PutBucketAnalyticsConfiguration",
	DeleteBucketAnalyticsConfiguration:              "DeleteBucketAnalyticsConfiguration",
	GetBucketInventoryConfiguration:                 "GetBucketInventoryConfiguration",
	PutBucketInventoryConfiguration:                 "PutBucketInventoryConfiguration",
	DeleteBucketInventoryConfiguration:              "DeleteBucketInventoryConfiguration",
	GetBucketMetricsConfiguration:                   "GetBucketMetricsConfiguration",
	PutBucketMetricsConfiguration:                   "PutBucketMetricsConfiguration",
	DeleteBucketMetricsConfiguration:                "DeleteBucketMetricsConfiguration",
	GetBucketIntelligentTieringConfiguration:        "GetBucketIntelligentTieringConfiguration",
	PutBucketIntelligentTieringConfiguration:        "PutBucketIntelligentTieringConfiguration",
	DeleteBucketIntelligentTieringConfiguration:     "DeleteBucketIntelligentTieringConfiguration",
	ListBucketAnalyticsConfigurations:               "ListBucketAnalyticsConfigurations",
	ListBucketInventoryConfigurations:               "ListBucketInventoryConfigurations",
	ListBucketMetricsConfigurations:                 "ListBucketMetricsConfigurations",
	ListBucketIntelligentTieringConfigurations:      "ListBucketIntelligentTieringConfigurations",
	GetBucketMetadataConfiguration:                  "GetBucketMetadataConfiguration",
	CreateBucketMetadataConfiguration:               "CreateBucketMetadataConfiguration",
	DeleteBucketMetadataConfiguration:               "DeleteBucketMetadataConfiguration",
	GetBucketMetadataTableConfiguration:             "GetBucketMetadataTableConfiguration",
	CreateBucketMetadataTableConfiguration:          "CreateBucketMetadataTableConfiguration",
	DeleteBucketMetadataTableConfiguration:          "DeleteBucketMetadataTableConfiguration",
	UpdateBucketMetadataInventoryTableConfiguration: "UpdateBucketMetadataInventoryTableConfiguration",
	UpdateBucketMetadataJournalTableConfiguration:   "UpdateBucketMetadataJournalTableConfiguration",
	GetBucketAbac:                                   "GetBucketAbac",
	PutBucketAbac:                                   "PutBucketAbac",
	CreateSession:                                   "CreateSession",
	GetObjectTorrent:                                "GetObjectTorrent",
	RestoreObject:                                   "RestoreObject",
	SelectObjectContent:                             "SelectObjectContent",
	RenameObject:                                    "RenameObject",
	UpdateObjectEncryption:                          "UpdateObjectEncryption",
	PostObject:                                      "PostObject",
	OptionsPreflight:                                "OptionsPreflight",
	ListenBucketNotification:                        "ListenBucketNotification",
	ListenNotification:                              "ListenNotification",
	ListTagsForResource:                             "ListTagsForResource",
	TagResource:                                     "TagResource",
	UntagResource:                                   "UntagResource",
}
