package policy

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// example restates a policy from the Amazon S3 User Guide, with requests and their outcomes.
type example struct {
	name   string
	rules  []rule
	checks []check
}

type check struct {
	want    Effect
	request *Request
}

func runExamples(t *testing.T, kind Kind, examples []example) {
	for _, ex := range examples {
		t.Run(ex.name, func(t *testing.T) {
			p := mustParse(t, kind, ex.rules...)
			set := Set{Identity: []Named{{Policy: p}}}
			if kind == BucketPolicy {
				require.NoError(t, p.CheckBucket("data"))
				set = Set{Resource: Named{Policy: p}}
			}
			for _, c := range ex.checks {
				assert.Equal(t, c.want, Evaluate(c.request, &set).Effect, "%+v", c.request)
			}
		})
	}
}

func TestAmazonBucketPolicyExamples(t *testing.T) { runExamples(t, BucketPolicy, bucketPolicyExamples) }

var bucketPolicyExamples = []example{
	{"require SSE-KMS", []rule{
		deny("PutObject", "data/*").to("*").when(`"Null":{"s3:x-amz-server-side-encryption-aws-kms-key-id":"true"}`),
	}, []check{
		{Allow, request(ownerRoot, "PutObject", "data/a", "s3:x-amz-server-side-encryption-aws-kms-key-id=k")},
		{ExplicitDeny, request(ownerRoot, "PutObject", "data/a")},
	}},
	{"require one KMS key", []rule{
		deny("PutObject", "data/*").to("*").
			when(`"ArnNotEqualsIfExists":{"s3:x-amz-server-side-encryption-aws-kms-key-id":"arn:aws:kms:r:1:key/a"}`),
	}, []check{
		{Allow, request(ownerRoot, "PutObject", "data/a", "s3:x-amz-server-side-encryption-aws-kms-key-id=arn:aws:kms:r:1:key/a")},
		{ExplicitDeny, request(ownerRoot, "PutObject", "data/a", "s3:x-amz-server-side-encryption-aws-kms-key-id=arn:aws:kms:r:1:key/b")},
		{ExplicitDeny, request(ownerRoot, "PutObject", "data/a")},
	}},
	{"several accounts upload public objects", []rule{
		allow("PutObject PutObjectAcl", "data/*").to("300000000003", partnerRoot.ARN).
			when(`"StringEquals":{"s3:x-amz-acl":["public-read"]}`),
	}, []check{
		{Allow, request(partnerRoot, "PutObjectAcl", "data/a", "s3:x-amz-acl=public-read")},
		{ImplicitDeny, request(partnerRoot, "PutObject", "data/a", "s3:x-amz-acl=private")},
	}},
	{"uploads give the bucket owner full control", []rule{
		allow("PutObject", "data/*").to(partnerID).when(`"StringEquals":{"s3:x-amz-acl":"bucket-owner-full-control"}`),
	}, []check{
		{Allow, request(partnerRoot, "PutObject", "data/a", "s3:x-amz-acl=bucket-owner-full-control")},
		{ImplicitDeny, request(partnerRoot, "PutObject", "data/a")},
	}},
	{"read only objects with a tag", []rule{
		allow("GetObject GetObjectVersion", "data/*").to(job.RoleARN).
			when(`"StringEquals":{"s3:ExistingObjectTag/stage":"live"}`),
	}, []check{
		{Allow, request(job, "GetObject", "data/a", "s3:ExistingObjectTag/stage=live")},
		{ImplicitDeny, request(job, "GetObject", "data/a", "s3:ExistingObjectTag/stage=test")},
	}},
	{"restrict tag keys", []rule{
		allow("PutObjectTagging", "data/*").to(job.RoleARN).
			when(`"ForAnyValue:StringEquals":{"s3:RequestObjectTagKeys":["team","day"]}`),
	}, []check{
		{Allow, request(job, "PutObjectTagging", "data/a", "s3:RequestObjectTagKeys=x", "s3:RequestObjectTagKeys=day")},
		{ImplicitDeny, request(job, "PutObjectTagging", "data/a", "s3:RequestObjectTagKeys=x")},
	}},
	{"require a tag when tagging or uploading", []rule{
		allow("PutObject PutObjectTagging", "data/*").to(alice.ARN).
			when(`"StringEquals":{"s3:RequestObjectTag/Team":"red"}`),
	}, []check{
		{Allow, request(alice, "PutObjectTagging", "data/a", "s3:RequestObjectTag/Team=red")},
		{Allow, request(alice, "PutObject", "data/a", "s3:RequestObjectTag/Team=red")},
		{ImplicitDeny, request(alice, "PutObject", "data/a")},
	}},
	{"only access log deliveries", []rule{
		allow("PutObject", "data/*").toType("Service", "logging.s3.amazonaws.com").
			when(`"ArnLike":{"aws:SourceArn":"arn:aws:s3:::web"}`),
		deny("PutObject", "data/*").to("*").
			when(`"ForAllValues:StringNotEquals":{"aws:PrincipalServiceNamesList":"logging.s3.amazonaws.com"}`),
	}, []check{
		{ExplicitDeny, request(ownerRoot, "PutObject", "data/a")},
		{Allow, request(ownerRoot, "GetObject", "data/a")},
	}},
	{"only one organization", []rule{
		allow("GetObject", "data/*").to("*").when(`"StringEquals":{"aws:PrincipalOrgID":["o-1"]}`),
	}, []check{
		{Allow, request(partnerRoot, "GetObject", "data/a", "aws:PrincipalOrgID=o-1")},
		{ImplicitDeny, request(partnerRoot, "GetObject", "data/a")},
	}},
	{"only certain addresses", []rule{
		deny("*", "data data/*").to("*").when(`"NotIpAddress":{"aws:SourceIp":"10.1.0.0/16"}`),
	}, []check{
		{Allow, request(ownerRoot, "ListBucket", "data", "aws:SourceIp=10.1.2.3")},
		{ExplicitDeny, request(ownerRoot, "ListBucket", "data", "aws:SourceIp=10.2.2.3")},
	}},
	{"IPv4 and IPv6", []rule{
		allow("*", "data data/*").to("*").
			when(`"IpAddress":{"aws:SourceIp":["10.1.0.0/16","2001:DB8::/64"]},"NotIpAddress":{"aws:SourceIp":"2001:DB8::/112"}`),
	}, []check{
		{Allow, request(anonymous, "GetObject", "data/a", "aws:SourceIp=10.1.2.3")},
		{Allow, request(anonymous, "GetObject", "data/a", "aws:SourceIp=2001:db8::1:1")},
		{ImplicitDeny, request(anonymous, "GetObject", "data/a", "aws:SourceIp=2001:db8::1")},
	}},
	{"only HTTPS", []rule{
		deny("*", "data data/*").to("*").when(`"Bool":{"aws:SecureTransport":"false"}`),
	}, []check{
		{Allow, request(ownerRoot, "GetObject", "data/a", "aws:SecureTransport=true")},
		{ExplicitDeny, request(ownerRoot, "GetObject", "data/a", "aws:SecureTransport=false")},
	}},
	{"only one referer", []rule{
		allow("GetObject GetObjectVersion", "data/*").to("*").
			when(`"StringLike":{"aws:Referer":["https://shop.test/*"]}`),
	}, []check{
		{Allow, request(anonymous, "GetObject", "data/a", "aws:Referer=https://shop.test/cart")},
		{ImplicitDeny, request(anonymous, "GetObject", "data/a", "aws:Referer=https://shop.test.evil/")},
	}},
	{"a folder for one user", []rule{
		allow("ListBucket", "data").to(alice.ARN).when(`"StringEquals":{"s3:prefix":["","home/"],"s3:delimiter":["/"]}`),
		allow("ListBucket", "data").to(alice.ARN).when(`"StringLike":{"s3:prefix":["home/alice/*"]}`),
		allow("*", "data/home/alice/*").to(alice.ARN),
	}, []check{
		{Allow, request(alice, "ListBucket", "data", "s3:prefix=", "s3:delimiter=/")},
		{ImplicitDeny, request(alice, "ListBucket", "data", "s3:prefix=")},
		{Allow, request(alice, "ListBucket", "data", "s3:prefix=home/alice/x")},
		{Allow, request(alice, "PutObject", "data/home/alice/x")},
		{ImplicitDeny, request(bob, "PutObject", "data/home/alice/x")},
	}},
	{"load balancer logs", []rule{
		allow("PutObject", "data/logs/*").to(partnerRoot.ARN),
		allow("PutObject", "data/logs/*").toType("Service", "logdelivery.elasticloadbalancing.amazonaws.com"),
	}, []check{
		{Allow, request(partnerRoot, "PutObject", "data/logs/a")},
		{ImplicitDeny, request(anonymous, "PutObject", "data/logs/a")},
	}},
	{"CloudFront origin access identity", []rule{
		allow("GetObject", "data/*") + `,"Principal":{"AWS":"arn:aws:iam::cloudfront:user/CloudFront Origin Access Identity E1"}`,
	}, []check{
		{ImplicitDeny, request(anonymous, "GetObject", "data/a")},
	}},
	{"Storage Lens, inventory and analytics exports", []rule{
		allow("PutObject", "data/*").toType("Service", "storage-lens.s3.amazonaws.com", "s3.amazonaws.com").
			when(`"StringEquals":{"aws:SourceAccount":"100000000001"}`),
	}, []check{
		{ImplicitDeny, request(anonymous, "PutObject", "data/a", "aws:SourceAccount=100000000001")},
	}},
	{"one reader of inventory reports", []rule{
		allow("GetObject", "data/inventory/*").to(alice.ARN),
		deny("GetObject", "data/inventory/*").to("*").
			when(`"ArnNotEquals":{"aws:PrincipalArn":"arn:aws:iam::100000000001:user/alice"}`),
	}, []check{
		{Allow, request(alice, "GetObject", "data/inventory/a", "aws:PrincipalArn=arn:aws:iam::100000000001:user/alice")},
		{ExplicitDeny, request(ownerRoot, "GetObject", "data/inventory/a", "aws:PrincipalArn=arn:aws:iam::100000000001:root")},
	}},
	{"require recent MFA", []rule{
		deny("*", "data/tax/*").to("*").when(`"Null":{"aws:MultiFactorAuthAge":true}`),
		deny("*", "data/tax/*").to("*").when(`"NumericGreaterThan":{"aws:MultiFactorAuthAge":3600}`),
		allow("GetObject", "data/*").to("*"),
	}, []check{
		{Allow, request(anonymous, "GetObject", "data/a")},
		{ExplicitDeny, request(alice, "GetObject", "data/tax/a")},
		{Allow, request(alice, "GetObject", "data/tax/a", "aws:MultiFactorAuthAge=3600")},
		{ExplicitDeny, request(alice, "GetObject", "data/tax/a", "aws:MultiFactorAuthAge=3601")},
	}},
}

func TestAmazonConditionKeyExamples(t *testing.T) { runExamples(t, BucketPolicy, conditionKeyExamples) }

var conditionKeyExamples = []example{
	{"require a full-control grant", []rule{
		allow("PutObject", "data/*").to(partnerID).when(`"StringEquals":{"s3:x-amz-grant-full-control":"id=aa"}`),
		deny("PutObject", "data/*").to(partnerID).when(`"StringNotEquals":{"s3:x-amz-grant-full-control":"id=aa"}`),
	}, []check{
		{Allow, request(partnerRoot, "PutObject", "data/a", "s3:x-amz-grant-full-control=id=aa")},
		{ExplicitDeny, request(partnerRoot, "PutObject", "data/a")},
	}},
	{"require server-side encryption", []rule{
		allow("PutObject", "data/*").to(alice.ARN).when(`"StringEquals":{"s3:x-amz-server-side-encryption":"AES256"}`),
	}, []check{
		{Allow, request(alice, "PutObject", "data/a", "s3:x-amz-server-side-encryption=AES256")},
		{ImplicitDeny, request(alice, "PutObject", "data/a")},
	}},
	{"restrict the copy source", []rule{
		allow("PutObject", "data/*").to(alice.ARN),
		deny("PutObject", "data/*").to(alice.ARN).when(`"StringNotLike":{"s3:x-amz-copy-source":"data/public/*"}`),
	}, []check{
		{Allow, request(alice, "PutObject", "data/a", "s3:x-amz-copy-source=data/public/a")},
		{ExplicitDeny, request(alice, "PutObject", "data/a", "s3:x-amz-copy-source=data/private/a")},
	}},
	{"one version of an object", []rule{
		allow("GetObjectVersion", "data/a").to(alice.ARN),
		deny("GetObjectVersion", "data/a").to(alice.ARN).when(`"StringNotEquals":{"s3:VersionId":"v1"}`),
	}, []check{
		{Allow, request(alice, "GetObjectVersion", "data/a", "s3:VersionId=v1")},
		{ExplicitDeny, request(alice, "GetObjectVersion", "data/a", "s3:VersionId=V1")},
	}},
	{"one storage class", []rule{
		allow("PutObject", "data/*").to(alice.ARN).when(`"StringEquals":{"s3:x-amz-storage-class":["STANDARD_IA"]}`),
	}, []check{
		{Allow, request(alice, "PutObject", "data/a", "s3:x-amz-storage-class=STANDARD_IA")},
		{ImplicitDeny, request(alice, "PutObject", "data/a", "s3:x-amz-storage-class=STANDARD")},
	}},
	{"minimum TLS version", []rule{
		deny("PutObject", "data data/*").to("*").when(`"NumericLessThan":{"s3:TlsVersion":1.2}`),
		allow("PutObject", "data data/*").to("*").when(`"NumericGreaterThan":{"s3:TlsVersion":1.1}`),
	}, []check{
		{Allow, request(alice, "PutObject", "data/a", "s3:TlsVersion=1.2")},
		{ExplicitDeny, request(alice, "PutObject", "data/a", "s3:TlsVersion=1.1")},
		{ImplicitDeny, request(alice, "PutObject", "data/a")},
	}},
	{"list one prefix", []rule{
		allow("ListBucket", "data").to(alice.ARN).when(`"StringEquals":{"s3:prefix":"plans"}`),
		deny("ListBucket", "data").to(alice.ARN).when(`"StringNotEquals":{"s3:prefix":"plans"}`),
	}, []check{
		{Allow, request(alice, "ListBucket", "data", "s3:prefix=plans")},
		{ExplicitDeny, request(alice, "ListBucket", "data")},
	}},
	{"maximum number of keys", []rule{
		allow("ListBucket", "data").to(alice.ARN).when(`"NumericLessThanEquals":{"s3:max-keys":"10"}`),
	}, []check{
		{Allow, request(alice, "ListBucket", "data", "s3:max-keys=9")},
		{ImplicitDeny, request(alice, "ListBucket", "data", "s3:max-keys=11")},
	}},
}

func TestAmazonIdentityPolicyExamples(t *testing.T) {
	runExamples(t, IdentityPolicy, identityPolicyExamples)
}

var identityPolicyExamples = []example{
	{"create buckets in one region", []rule{
		allow("CreateBucket", "*").when(`"StringLike":{"s3:LocationConstraint":"north"}`),
		deny("CreateBucket", "*").when(`"StringNotLike":{"s3:LocationConstraint":"north"}`),
	}, []check{
		{Allow, request(alice, "CreateBucket", "new", "s3:LocationConstraint=north")},
		{ExplicitDeny, request(alice, "CreateBucket", "new")},
	}},
	{"one bucket", []rule{
		allow("ListAllMyBuckets", "*"),
		allow("ListBucket GetBucketLocation", "data"),
		allow("PutObject GetObject DeleteObject", "data/*"),
	}, []check{
		{Allow, request(alice, "ListAllMyBuckets", "*")},
		{Allow, request(alice, "DeleteObject", "data/a")},
		{ImplicitDeny, request(alice, "ListBucket", "data2")},
		{ImplicitDeny, request(alice, "DeleteBucket", "data")},
	}},
	{"a folder for each user name", []rule{
		allow("ListBucket", "data").when(`"StringLike":{"s3:prefix":["${aws:username}/*"]}`),
		allow("PutObject GetObject", "data/${aws:username}/*"),
	}, []check{
		{Allow, request(alice, "ListBucket", "data", "aws:username=alice", "s3:prefix=alice/")},
		{ImplicitDeny, request(bob, "ListBucket", "data", "aws:username=bob", "s3:prefix=alice/")},
		{Allow, request(alice, "GetObject", "data/alice/a", "aws:username=alice")},
		{ImplicitDeny, request(job, "GetObject", "data//a")},
	}},
	{"a folder for each user id", []rule{
		allow("PutObject GetObject", "data/home/${aws:userid}/*"),
	}, []check{
		{Allow, request(job, "GetObject", "data/home/R1:job/a", "aws:userid=R1:job")},
		{ImplicitDeny, request(job, "GetObject", "data/home/R1:job/a", "aws:userid=R2:job")},
	}},
	{"a shared folder for a group", []rule{
		allow("PutObject GetObject DeleteObject", "data/share/sales/*"),
	}, []check{
		{Allow, request(bob, "PutObject", "data/share/sales/a")},
		{ImplicitDeny, request(bob, "PutObject", "data/share/legal/a")},
	}},
	{"a read-only folder", []rule{
		allow("GetObject GetObjectVersion", "data/manuals/*"),
	}, []check{
		{Allow, request(bob, "GetObject", "data/manuals/a")},
		{ImplicitDeny, request(bob, "PutObject", "data/manuals/a")},
	}},
	{"a drop folder for a partner", []rule{
		allow("PutObject", "data/inbox/*"),
		deny("*", "data/inbox/*").not("Resource"),
	}, []check{
		{Allow, request(bob, "PutObject", "data/inbox/a")},
		{ImplicitDeny, request(bob, "GetObject", "data/inbox/a")},
		{ExplicitDeny, request(bob, "PutObject", "data/a")},
	}},
	{"only buckets of one account", []rule{
		deny("*", "*").when(`"StringNotEquals":{"aws:ResourceAccount":["100000000001"]}`),
	}, []check{
		{ImplicitDeny, request(bob, "GetObject", "data/a", "aws:ResourceAccount=100000000001")},
		{ExplicitDeny, request(bob, "GetObject", "data/a", "aws:ResourceAccount=200000000002")},
	}},
	{"buckets by organizational unit", []rule{
		allow("*", "*").when(`"ForAllValues:StringNotLike":{"aws:ResourceOrgPaths":["o-1/r-1/ou-1/"]}`),
	}, []check{
		{ImplicitDeny, request(bob, "GetObject", "data/a", "aws:ResourceOrgPaths=o-1/r-1/ou-1/")},
		{Allow, request(bob, "GetObject", "data/a", "aws:ResourceOrgPaths=o-1/r-1/ou-2/")},
	}},
	{"only buckets of the same organization", []rule{
		deny("*", "*/*").when(`"StringNotEquals":{"aws:ResourceOrgID":"${aws:PrincipalOrgID}"}`),
	}, []check{
		{ImplicitDeny, request(bob, "GetObject", "data/a", "aws:ResourceOrgID=o-1", "aws:PrincipalOrgID=o-1")},
		{ExplicitDeny, request(bob, "GetObject", "data/a", "aws:ResourceOrgID=o-2", "aws:PrincipalOrgID=o-1")},
		{ExplicitDeny, request(bob, "GetObject", "data/a", "aws:ResourceOrgID=o-2")},
	}},
}
