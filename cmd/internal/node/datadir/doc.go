// Package datadir determines at start which store each data directory contains, and keeps a
// record of all stores in every directory.
//
// Terms:
//
//   - DIR: a data directory from the command line.
//   - record: the list of all stores of this node with their paths, which of them have a voter
//     of the masters, the ids of cluster and node, and a generation. Every DIR has a copy. The
//     one with the highest generation is current.
//   - present: a DIR that can be locked and written, and whose store is in the record and not
//     replaced.
//   - lost: a store in the record that is neither present nor replaced.
//   - replaced: a lost store that a new, empty one has replaced. It is never used again. If its
//     DIR comes back, it is reported in a note and not changed.
//   - added: a DIR that Set.Add has given to the running node. Starts use it like one from the
//     command line.
//   - removed: a store or node that the masters have removed. Its files are deleted.
//   - formed: a record becomes formed at the end of the first start. Before that, nothing is
//     served, so the next start can continue an interrupted first start.
//   - shared: the cluster has other nodes. The voters in the record then only keep the record. They
//     are not the masters' voters.
//   - host record: a copy of the mount and cluster of a DIR, outside the DIR. If no disk is
//     mounted, only the host records show that the directories are not new.
//   - witness: a list in the state directory of the voters' DIRs that are up to date. A node
//     that has one needs no majority. A shared node has none.
//
// Guarantees:
//
//   - Decide is pure. It refuses with one message for each problem, which names the
//     directories.
//   - An empty directory counts neither as a voter nor as a sign of an existing store.
//   - If the disk of a recorded store is not mounted, its mount point is not used, unless
//     Overrides allow it. This prevents a new store and a new cluster there, and also the use of
//     an old store from before the disk was mounted. Bind mounts do not change that.
//   - No new cluster is created in directories of another one, unless Overrides allow it or they are empty and on
//     the same file systems as before, or in memory as before. A host record that cannot be read also prevents it.
//   - If all stores have file systems of their own, a new DIR without one is not added, unless
//     Overrides allow it. Its disk is probably not mounted yet. A first start is refused if only some DIRs have one.
//   - An empty disk that is mounted over a store or a cluster does not replace it, unless Overrides
//     allow it. A note names another cluster below the DIRs in use.
//   - A change of the record takes effect when it is durable on a majority of the voters in the
//     previous record. A start needs a majority of the recorded voters, so it cannot miss the
//     change.
//   - A shared node also starts with any DIR that is as new as the host's record of the node. It may
//     then miss a change of its last minute, which the masters know too.
//   - With a witness, it takes effect when every DIR that is still listed has it. A start needs a
//     listed DIR or, if the witness is gone, all recorded voters.
//   - No store is replaced or given up by a start that Config.CheckPlan refuses. The next start
//     may need the store.
//   - If a recorded DIR cannot be used, a note names it, nothing in it changes, and the node
//     serves with the others. The start fails only if another process has locked the DIR or a
//     newer release has written it.
//   - A DIR whose disk does not respond to Config.Probe is not touched. A call to it could hang
//     forever and keep the process, its locks and its ports after SIGKILL.
//   - A new DIR gets no identity if its file system refuses a call that keeps data safe.
//   - Set.Record never waits for a disk.
//   - A process writes only to the directory that it opened, even if another one is later
//     mounted or moved to the same path. Other packages write their small files through Set.FS,
//     which ensures this.
//   - If a disk is mounted or unmounted during the start, Open starts over, at most maxLooks
//     times.
//   - A failed store returns with a new incarnation, and the others refill it. The last store of
//     a node keeps its incarnation, because nothing could refill it.
//   - DIRs that belonged to a shared node never found a cluster, unless Overrides allow it. An
//     interrupted join can be repeated.
//   - After a crash during Set.Add, the node has the new store or an empty DIR.
//   - A folder of the user is removed only if it is empty, and only after its bucket exists.
//   - Files are deleted only under the lock of a DIR whose identity names the removed store.
//   - Only one process at a time uses a directory. It holds a flock on the LOCK file.
//
// FORMAT.md describes the files.
package datadir
