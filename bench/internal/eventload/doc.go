// Eventload is the client and the webhook of bench/events. It needs Linux.
//
//	eventload -listen ADDRESS [flags] rates|backlog
//
// Each line of its input describes a running server, called a side: name, S3 address, process id, access key, secret key, and the ARN of
// a target that posts to ADDRESS in MinIO's form. A side without an ARN gets no rule.
//
// The mode rates alternates between the sides with PUTs of 4 KiB. The mode backlog writes while the webhook is down, and then lets each
// side deliver. Both fail unless the event of each write arrives.
package main
