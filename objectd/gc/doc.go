// Package gc removes chunks that no row refers to.
//
// When an object is deleted or replaced, the index entry leaves a release row. It lists the
// chunks to remove, together with their part and manifest rows. The worker waits for a grace
// period, since readers may still use the old row. On a nearly full disk it waits only for the
// reads in progress that use this row, and at most a minute. That is shorter still while writes are refused (MakeRoom).
// Then it removes the chunks from their chains. When that is
// durable, it tells the tablet to delete the rows. Both steps can be repeated safely, so a worker
// that dies between them starts again.
//
// A read that outlasts the grace period holds its release row, unless its chunks are on a nearly full disk (holds.go).
//
// An orphan is a chunk that no command refers to, because its request failed. The orphan scan
// asks the owner of each old chunk, also of those that no replica can read any more. It removes the
// chunk only if the owner confirms that no committed row refers to it and that none can in the future
// (see tablet.AskUnreferenced), never after a timeout or an error. On a nearly full disk, it does not
// wait a day for the orphans of earlier processes, whose requests have ended with them.
//
// A tablet that was given up confirms no orphans until an operator releases its loss, because its old rows may still be found.
//
// While the cluster leaves a code, the worker waits only for the reads in progress, as on a nearly full disk.
//
// These shortcuts need Config.InUse, which a node with a network lacks.
package gc
