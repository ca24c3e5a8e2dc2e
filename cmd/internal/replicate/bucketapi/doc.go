// Package bucketapi presents replication to the clients of S3 and of MinIO. Operators register the targets of a bucket, and
// ?replication only chooses among them. So no client names an address, and no error for a client has one.
//
// The rules of package rule are the only state. A target also keeps the document that made its rules, so that a client reads what it
// wrote. Without that, the document is derived from the rules.
package bucketapi
