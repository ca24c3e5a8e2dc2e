// Package listener implements the admin listener, for health checks, metrics, profiling and
// operators' commands.
//
//	GET /healthz        200 while the process is alive
//	GET /readyz         200 if the process can serve requests, or 503 with the reason
//	GET /metrics        metrics in Prometheus text format
//	GET /debug/pprof/   profiling with limits, only if the listener has a loopback address
//	GET /v1/status      masters, stores, chains and planned changes, as JSON
//	PUT /v1/factor      change the number of copies (also POST)
//	POST /v1/plan       show what moves; drain, remove, stop, resume, revert
//	POST /v1/force      start a dead chain from a replica that may lack writes
//	POST /v1/quarantine/list, /v1/quarantine/drop   copies that are no longer used
//	POST /v1/buckets/usage    objects and bytes of buckets
//	POST /v1/buckets/rewind   restore or clone a bucket as it was at a time
//
// Requests below /v1/ must be signed with the cluster's keys: Signature Version 4 in the
// Authorization header, for service catena and including the body. This also applies on
// loopback, which web pages and other users of the machine can reach. A change contains the
// factor or epoch that its sender saw, and is refused if that is no longer current. Replayed
// requests are refused, too. docs/reference/admin-api.md describes all fields and what scripts may rely on.
//
// A listener with a loopback address serves only requests whose Host is localhost, a loopback
// address or the configured host. So a web page cannot read the other paths through DNS rebinding.
//
// There are at most MaxConnections connections, each for one request. At the limit, a new
// connection replaces an old one, first of an address with many, but not one with a signed request, /readyz or /metrics.
// Each connection first gets a short time to send its request, and new ones wait meanwhile.
// Thus idle clients and long profiles cannot keep others out.
//
// The listener uses net/http with short timeouts and shares nothing with the S3 listener, so
// that probes need not wait for S3 requests.
package listener
