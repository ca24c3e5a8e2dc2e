// Package webhooks tests the way from a write to a webhook, with a real server, a receiver with TLS, and minio-go. It has only tests.
package webhooks
