// Package versions is the load on versioned and locked buckets, with its checker. The cluster simulator, the torture runs and
// the power cuts share it. Each provides a Store.
//
// Clients share a few keys in two buckets. They put, add delete markers, remove versions, read and list. They enable and suspend
// versioning in one bucket. The other has object lock and a rule that expires noncurrent versions. There they set retentions and
// legal holds, and keep trying to remove versions, to shorten retentions, and to delete the bucket.
//
// Check uses porcupine to decide whether the history of each key is linearizable. The state of a key is the list of its versions.
// So a lost, changed, duplicated, reordered or resurrected version fails the check, through whichever gateway it was seen.
//
// The state also has a lower bound of the true time, which is that of the clients. The removal of a version raises the bound to the
// end of its retention, and no later operation may have returned before that. So an early removal is found even if its outcome
// was unknown.
//
// No request is repeated. A write with an unknown outcome may take effect at any later time, or never.
package versions
