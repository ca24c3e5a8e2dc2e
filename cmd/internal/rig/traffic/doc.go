// Package traffic sends S3 requests through several gateways of a cluster, and judges the responses.
//
// Clients on all gateways share groups of registers. They put, put conditionally, delete, get and
// list, and package history checks each group. Other clients keep a ledger: they write each object
// once, so no later write can hide its loss. A listing of the ledger has several pages. It must be
// sorted, have every object that was acknowledged before it began, and have none that was refused.
//
// No request is repeated. A write that gets 503 or 507, or no connection, must have had no effect.
// After any other failure its outcome is unknown.
//
// Gateway.Versions lets the clients of package versions use a gateway.
package traffic
