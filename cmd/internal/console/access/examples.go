package access

import "catena/s3api/access"

// example is a policy to start from.
type example struct{ Label, Text string }

const s3ARN = "arn:aws:s3:::"

func identityExamples() []example {
	return []example{
		{"Read a bucket", allow(
			statement{Action: "s3:ListBucket", Resource: s3ARN + "BUCKET"},
			statement{Action: "s3:GetObject", Resource: s3ARN + "BUCKET/*"},
		)},
		{"A folder for each user", allow(
			statement{Action: "s3:ListBucket", Resource: s3ARN + "BUCKET", Condition: object{"StringLike": object{"s3:prefix": "${aws:username}/*"}}},
			statement{
				Action:   []string{"s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"},
				Resource: s3ARN + "BUCKET/${aws:username}/*",
			},
		)},
		{"Operate the cluster", allow(statement{Action: []access.ClusterAction{access.ViewCluster, access.ManageCluster, access.TraceRequests}, Resource: "*"})},
	}
}

func bucketExamples(bucket string) []example {
	arn := s3ARN + bucket
	return []example{
		{"Publish one folder", allow(statement{Principal: "*", Action: "s3:GetObject", Resource: arn + "/public/*"})},
		{"Share with another account", allow(
			statement{Principal: object{"AWS": "111122223333"}, Action: []string{"s3:ListBucket", "s3:GetObject"}, Resource: []string{arn, arn + "/*"}},
		)},
	}
}
