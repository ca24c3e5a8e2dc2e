// Package sigv4 verifies AWS Signature Version 4: in the Authorization header, in a presigned
// URL, and for the chunks of a streaming body. It also verifies Version 2.
//
// Terms: the scope is date/region/service/aws4_request. The signing key is derived from a secret
// and a scope. The seed is the signature of the head, with which the chain of chunk signatures
// starts. A principal is the account that sent the request. Anonymous requests have a principal
// too.
//
// Guarantees:
//   - Verify returns either a Result or an error. A request with any credential is never treated as
//     anonymous.
//   - Signatures are compared as 32 decoded bytes in constant time.
//   - The cost of a request is linear in the length of its head. The signature is computed only if
//     the access key exists.
//   - The signature covers the host and the value of every x-amz-* header that has an effect.
//   - A signed header may be missing or changed only if the request keeps its meaning (valueIfAbsent, beforeProxy). If a
//     presigned URL supplies its value, Result.FromQuery has it.
//   - Any region is accepted. Service, terminal and date must be correct, and the clock must be
//     accurate to 15 minutes.
//   - Version 2 is accepted, because botocore (boto3, aws CLI version 1) presigns with it by default
//     for us-east-1, and old programs know no other. Config.RefuseSigV2 refuses it. Such a signature
//     covers the method, the path as sent, Content-MD5, Content-Type, all x-amz-* headers, the x-amz-*
//     parameters of a presigned URL, and all other parameters with a meaning except those of a
//     listing (prefix, max-keys and so on). It does not cover the host.
//   - A request with more than one kind of signature is refused.
//   - Secrets, signing keys and expected signatures never occur in errors or logs.
//
// References: "Signature Version 4 signing process" and "Authenticating Requests" in the S3 API
// reference, and for Version 2 "Signing and Authenticating REST Requests" in the S3 user guide.
package sigv4
