// Package notifyconf translates MinIO's descriptions of event targets: the lines of `mc admin config`, and the variables
// MINIO_NOTIFY_*. It does no I/O, and its errors never have a value, which may be secret.
package notifyconf
