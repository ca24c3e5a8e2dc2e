// Package quota limits the space that a bucket or an account takes, so that one client cannot fill the disks of all others.
//
// The gateway enforces quotas, not the head of a tablet. An upload writes its chunks before the head sees its command, so a head
// could not limit uploads in progress. And keys in ascending order all go to one tablet, which would soon use up any fixed share.
//
// A gateway measures what is stored (measure.go), and adds what it has admitted since (ledger.go). After the first measurement, that sum is never
// less than what is stored, unless other gateways write too. If a later measurement fails, the gateway may refuse a write that fits,
// but never exceeds the quota. Each request has a Claim, which the backend raises before it writes.
//
// Replaced data keeps its space for a while. So the bytes that are written within that time have a limit too (written.go).
package quota
