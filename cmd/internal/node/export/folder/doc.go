// Package folder writes objects as plain files, and keeps their manifest.
//
// Invariants:
//
//   - A file gets its name only after it is complete and synced.
//   - Nothing is created outside the folder, and no symbolic link in it is followed.
//   - No file is overwritten or deleted. If a name is taken, or if the file system refuses it, the object gets an alias.
//
// Each run writes a journal. Sorted by bucket id and key, it becomes the manifest at the end. The next run sorts the journals of
// earlier ones, and merges them with its own objects, so it needs no memory for them.
package folder
