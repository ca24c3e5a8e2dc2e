package policy

import (
	"fmt"
	"slices"
	"strings"
)

// The lists in this file follow Amazon's Service Authorization Reference. They include features that
// Catena lacks, so that a policy written for Amazon is accepted. Never remove a name: stored
// policies are parsed again whenever they are loaded.

var objectActions = qualify("s3:", `
	AbortMultipartUpload BypassGovernanceRetention DeleteObject DeleteObjectTagging DeleteObjectVersion
	DeleteObjectVersionTagging GetObject GetObjectAcl GetObjectAttributes GetObjectLegalHold
	GetObjectRetention GetObjectTagging GetObjectTorrent GetObjectVersion GetObjectVersionAcl
	GetObjectVersionAttributes GetObjectVersionForReplication GetObjectVersionTagging
	GetObjectVersionTorrent InitiateReplication ListMultipartUploadParts ObjectOwnerOverrideToBucketOwner
	PutObject PutObjectAcl PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionAcl
	PutObjectVersionTagging ReplicateDelete ReplicateObject ReplicateTags RestoreObject
	UpdateObjectEncryption`)

var bucketActions = qualify("s3:", `
	CreateBucket CreateBucketMetadataTableConfiguration DeleteBucket DeleteBucketMetadataTableConfiguration
	DeleteBucketPolicy DeleteBucketWebsite GetAccelerateConfiguration GetAnalyticsConfiguration
	GetBucketAbac GetBucketAcl GetBucketCORS GetBucketLocation GetBucketLogging
	GetBucketMetadataTableConfiguration GetBucketNotification GetBucketObjectLockConfiguration
	GetBucketOwnershipControls GetBucketPolicy GetBucketPolicyStatus GetBucketPublicAccessBlock
	GetBucketRequestPayment GetBucketTagging GetBucketVersioning GetBucketWebsite GetEncryptionConfiguration
	GetIntelligentTieringConfiguration GetInventoryConfiguration GetLifecycleConfiguration
	GetMetricsConfiguration GetReplicationConfiguration ListBucket ListBucketMultipartUploads
	ListBucketVersions ListTagsForResource PauseReplication PutAccelerateConfiguration
	PutAnalyticsConfiguration PutBucketAbac PutBucketAcl PutBucketCORS PutBucketLogging
	PutBucketNotification PutBucketObjectLockConfiguration PutBucketOwnershipControls PutBucketPolicy
	PutBucketPublicAccessBlock PutBucketRequestPayment PutBucketTagging PutBucketVersioning PutBucketWebsite
	PutEncryptionConfiguration PutIntelligentTieringConfiguration PutInventoryConfiguration
	PutLifecycleConfiguration PutMetricsConfiguration PutReplicationConfiguration TagResource UntagResource
	UpdateBucketMetadataInventoryTableConfiguration UpdateBucketMetadataJournalTableConfiguration`)

// A key that ends in a slash is followed by a tag key.
var s3Keys = qualify("s3:", `
	AccessGrantScope AccessGrantsInstanceArn AccessGrantsLocationScope AccessPointNetworkOrigin
	AccessPointTag/ BucketTag/ DataAccessPointAccount DataAccessPointArn ExistingJobOperation
	ExistingJobPriority ExistingObjectTag/ InventoryAccessibleOptionalFields JobSuspendedCause
	ObjectCreationOperation RequestJobOperation RequestJobPriority RequestObjectTag/ RequestObjectTagKeys
	ResourceAccount TlsVersion authType delimiter destinationRegion if-match if-none-match
	isReplicationPauseRequest locationconstraint max-keys object-lock-legal-hold object-lock-mode
	object-lock-remaining-retention-days object-lock-retain-until-date prefix signatureAge signatureversion
	versionid x-amz-acl x-amz-bucket-namespace x-amz-content-sha256 x-amz-copy-source
	x-amz-grant-full-control x-amz-grant-read x-amz-grant-read-acp x-amz-grant-write x-amz-grant-write-acp
	x-amz-metadata-directive x-amz-object-ownership x-amz-server-side-encryption
	x-amz-server-side-encryption-aws-kms-key-id x-amz-server-side-encryption-customer-algorithm
	x-amz-storage-class x-amz-website-redirect-location`)

var globalKeys = qualify("aws:", `
	AssumedRoot CalledVia CalledViaFirst CalledViaLast ChatbotSourceArn CurrentTime
	Ec2InstanceSourcePrivateIPv4 Ec2InstanceSourceVpc EpochTime FederatedProvider MultiFactorAuthAge
	MultiFactorAuthPresent PrincipalAccount PrincipalArn PrincipalIsAWSService PrincipalOrgID
	PrincipalOrgPaths PrincipalServiceName PrincipalServiceNamesList PrincipalTag/ PrincipalType Referer
	RequestedRegion RequestTag/ ResourceAccount ResourceOrgID ResourceOrgPaths ResourceTag/ SecureTransport
	SourceAccount SourceArn SourceIdentity SourceIp SourceOrgID SourceOrgPaths SourceOwner SourceVpc
	SourceVpcArn SourceVpce TagKeys TokenIssueTime UserAgent userid username ViaAWSService VpceAccount
	VpceOrgID VpceOrgPaths VpcSourceIp`)

// personClaims are the claims that MinIO's policies know, except for jti. That describes one token, and a person has many.
const personClaims = `sub iss aud name upn groups given_name family_name middle_name nickname preferred_username
	profile picture website email gender birthdate phone_number address scope client_id`

// PersonClaims returns the claims that a person from an OpenID provider has as condition keys, without their prefix jwt:.
func PersonClaims() []string { return strings.Fields(personClaims) }

// qualify returns the names in lower case, each with the prefix.
func qualify(prefix, names string) []string {
	list := strings.Fields(strings.ToLower(names))
	for i := range list {
		list[i] = prefix + list[i]
	}
	return list
}

// key validates a condition key and returns it in the form that a Context expects.
func (p parser) key(text string) (string, error) {
	name, tag, tagged := strings.Cut(text, "/")
	name = strings.ToLower(name)
	if tagged {
		name += "/"
	}
	service, rest, _ := strings.Cut(name+tag, ":")
	if service == "" || rest == "" || tagged && tag == "" || strings.Contains(text, "${") || strings.Contains(name, " ") {
		return "", fmt.Errorf("condition key %.100q must have the form service:name", text)
	}
	checked := p.kind == BucketPolicy && (service == "s3" || service == "aws")
	if checked && !slices.Contains(s3Keys, name) && !slices.Contains(globalKeys, name) {
		return "", fmt.Errorf("unknown condition key %.100q", text)
	}
	return name + tag, nil
}

// matchesAnyAction needs no case folding, because both the lists and action patterns are in lower case.
func (p *pattern) matchesAnyAction(actions []string) bool {
	var m matcher
	return slices.ContainsFunc(actions, func(action string) bool { return m.match(p, subject{text: action}) })
}
