package adminapi

import (
	"time"

	"catena/chain"
)

// Leaving describes the codes that a cluster is leaving, and what their retirement waits for.
type Leaving struct {
	Codes []chain.Code `json:"codes"` // the codes that take no new objects
	// CountedAt is when `versions`, `open_uploads` and `old_chunks_until` were counted. While it is omitted, they are unknown.
	CountedAt time.Time `json:"counted_at,omitzero"`
	Versions  Tally     `json:"versions"` // the versions that are left to convert, also those that a standby keeps
	// Uploads has the buckets with unfinished uploads from before the change. These must be completed or aborted.
	Uploads []OpenUploads `json:"open_uploads,omitempty"`
	// Unreadable has the first versions whose conversion keeps failing. They hold up the end until they can be read, or are deleted.
	Unreadable []UnconvertedVersion `json:"unreadable,omitempty"`
	// OldChunksUntil is when the chunks of converted and deleted objects are removed at the latest, unless a download still uses them.
	OldChunksUntil time.Time `json:"old_chunks_until,omitzero"`
	// AwaitsLoss is set while a loss that was not released holds up the end, because the lost disks may have objects in these codes.
	AwaitsLoss bool `json:"awaits_loss,omitempty"`
	// Room is set while the conversion waits for free space.
	Room *LackOfRoom `json:"room,omitempty"`
	// Error is why the last attempt to count or to retire has failed. It is repeated.
	Error string `json:"error,omitempty"`
}

// OpenUploads counts unfinished multipart uploads.
type OpenUploads struct {
	Bucket string `json:"bucket"` // the name of their bucket
	Count  int    `json:"count"`  // their number
}

// UnconvertedVersion is a version whose conversion fails.
type UnconvertedVersion struct {
	Bucket  string `json:"bucket"`         // the name of its bucket
	Key     string `json:"key"`            // its key
	Version string `json:"version"`        // its id
	IsKept  bool   `json:"kept,omitempty"` // whether only `catena replicate kept` shows it
	Error   string `json:"error"`          // why the last attempt has failed
}

// LackOfRoom names a store that has too little free space for a conversion.
type LackOfRoom struct {
	Store  string `json:"store"`        // its id
	Free   int64  `json:"free_bytes"`   // the space that it has for new objects
	Needed int64  `json:"needed_bytes"` // the space with which the conversion continues
}
