package tablet

import (
	"catena/chain"
	"catena/chain/index"
)

// Query is a read request of a gateway or worker to the tail of a tablet. The client that routes it
// sets Tablet and Generation.
type Query struct {
	Tablet     chain.TabletID
	Generation uint64
	Bucket     chain.BucketID
	// BucketGen is the bucket generation known to the caller. It is ignored for bucketID 0 and for
	// queries of workers.
	BucketGen uint64
	// Key is the user key. For scans it is the first key (inclusive) requested from this tablet;
	// empty for the first key of the bucket.
	Key string
	Ask Ask
}

// Owner returns the key by which the query is routed.
func (q *Query) Owner() []byte { return chain.OwnerKey(q.Bucket, q.Key) }

// View is the state in which a query is answered: the tablet as known to its replica, and the
// applied position of the rows.
type View struct {
	// Tablet must not be older than the rows.
	Tablet chain.Tablet
	// Splitting is set between the two entries of a split.
	Splitting bool
	// LacksRecords is the result of Range.LacksRecords. KeepsChunks is that of chain.Losses.KeepsChunksOf for the query's owner.
	LacksRecords, KeepsChunks bool
	Applied                   index.Applied
	// WallMs is the clock of the tail, in milliseconds since 1970. Only AskExpired, AskUnfinished and AskBacklogs use it.
	WallMs int64
	// Stop is called from time to time while rows are scanned. If it returns true, the page ends
	// early, so that the driver can limit the time. Every page advances by at least one row. May be
	// nil.
	Stop func() bool
	// AnyBucket ignores the bucket's row, which a damaged replica may lack. Every bucket then counts as open, versioned and
	// migrated, which hides none of its rows.
	AnyBucket bool
	// Epoch is that of the read lease. WithJournal calls use with exclusive access to the replica's journal. If it is nil, readers of
	// changes scan after each entry.
	Epoch       chain.Epoch
	WithJournal func(use func(*Journal))
	// Space is for AskBacklogs. It may be zero.
	Space Space
}

// Ask is the subject of a query: one of the types below, AskBuckets, AskCodeUsers, AskExpired, AskUnconverted, AskUnfinished, or one in askchanges.go.
type Ask interface{ isAsk() }

type (
	// AskTime requests only the tablet's committed time.
	AskTime struct{}
	// AskBucket requests the tablet's row of the bucket, whatever its generation. During a split, the row cannot change,
	// and the status is RefusedTablet.
	AskBucket struct{}
	// AskObject requests a version, in Result.Object. If Bytes is set, the result includes
	// the bytes of an inline layout, or the extents. For an upload layout with at most MaxRowParts, it has
	// the first parts, limited like those for AskParts. If the version is a delete marker, the status is NotFound
	// and Result.Marker describes it.
	AskObject struct {
		Bytes bool
		// Version is the id of the version, and Upload the upload that created it. If neither is set, it is the newest one.
		Version string
		Upload  chain.ID128
		// Kept is as in NamedVersion.
		Kept KeptID `json:",omitzero"`
	}
	// AskParts requests the next parts of a completed upload, in Result.Parts, with their inline bytes and
	// extents. The first one has the byte at Offset of the object. Its own offset is Result.Start. There are
	// at most MaxAskParts, and fewer if a part row is missing or if they have MaxAskExtents extents.
	AskParts struct {
		Upload chain.ID128
		Offset int64
		// OmitsBytes leaves out the inline bytes, which may be damaged. A tail before chain.FeatureSwitch ignores it.
		OmitsBytes bool
	}
	// AskPartList requests the list of all parts of a completed upload, in Result.PartList.
	AskPartList struct{ Upload chain.ID128 }
	// AskUpload requests an upload and its parts after a number, in Result.Upload, Parts and More.
	// The parts' layouts are not resolved.
	AskUpload struct {
		Upload chain.ID128
		After  uint32
		Max    int
	}
	// AskList requests a page of current rows, in Result.List.
	AskList struct {
		Prefix, Delimiter string
		// After is exclusive. It is a key or a common prefix.
		After string
		Max   int
		// MaxSteps limits the number of rows scanned; 0 for DefaultSteps.
		MaxSteps int
		// Meta requests ListedObject.Meta. Releases up to 0.4 answer without it.
		Meta bool
	}
	// AskVersions requests a page of versions, ordered by key and newest first, in Result.Versions.
	AskVersions struct {
		Prefix, Delimiter string
		AfterKey          string
		// AfterVersion is exclusive within AfterKey. If it is empty, all versions of AfterKey are skipped.
		AfterVersion string
		Max          int
		MaxSteps     int
		// Rows requests VersionItem.Row. It needs chain.FeatureImport.
		Rows bool
		// Meta is as in AskList.
		Meta bool
	}
	// AskUsage requests what the bucket contains in this tablet, in Result.Usage. The status is NotFound until CountUsage has
	// counted all rows.
	AskUsage struct{}
	// AskSetting requests the record Query.Key in Result.Record, and one of its settings in Result.Setting. The latter is nil
	// if it is not set.
	AskSetting struct{ Name string }
	// AskUploads requests a page of uploads, ordered by key and id, in Result.Uploads.
	AskUploads struct {
		Prefix, Delimiter string
		AfterKey          string
		// AfterID is exclusive within AfterKey. If it is zero, all uploads of AfterKey are skipped.
		AfterID  chain.ID128
		Max      int
		MaxSteps int
	}
	// AskRecord requests the system record Query.Key, in Result.Record.
	AskRecord struct{}
	// AskRecords requests a page of bucket records, ordered by name, in Result.Records.
	AskRecords struct {
		Owner         string // empty for all
		Prefix, After string // of the bucket name, without BucketRecordPrefix
		Max           int
		// Setting limits the page to the buckets that have the setting of this name, unless it is empty.
		Setting string
	}
	// AskReleases requests release rows of the whole tablet that were created at or before a tablet
	// time, in Result.Releases. After is an exclusive row key; nil for the first row.
	AskReleases struct {
		After  []byte
		Before int64
		Max    int
		// HoldMs is how long a hold lasts, at most MaxHoldMs: see ReleaseItem.Held.
		HoldMs int64
	}
	// AskHold notifies the tail that a read still uses a Layout.Content, or that an upload receives a part. The driver keeps the hold in memory.
	AskHold struct{ Content chain.ID128 }
	// AskMarkDamaged notifies the tail that a chunk of the key has no intact copy. The driver keeps the mark in memory: see
	// ObjectResult.Damaged.
	AskMarkDamaged struct{ Chunk chain.ChunkID }
	// AskRelease requests the chunks to remove for one release row, and the parts that they belong
	// to, in Result.Work.
	AskRelease struct{ Release []byte }
	// AskUnreferenced requests those of the given chunks that no committed row of the key refers
	// to, in Result.Unreferenced. Stamp is the highest of their stamps. The status is RefusedTime
	// until a committed entry has time > Stamp + StampAge. If the caller knows that no command can
	// refer to the chunks anymore, Stamp is 0.
	AskUnreferenced struct {
		Chunks []chain.ChunkID
		Stamp  int64
		// RowsOnly ignores View.KeepsChunks, which otherwise makes all chunks count as referenced. The result then justifies no removal.
		RowsOnly bool
	}
)

func (AskTime) isAsk()         {}
func (AskBucket) isAsk()       {}
func (AskObject) isAsk()       {}
func (AskParts) isAsk()        {}
func (AskPartList) isAsk()     {}
func (AskUpload) isAsk()       {}
func (AskList) isAsk()         {}
func (AskVersions) isAsk()     {}
func (AskUsage) isAsk()        {}
func (AskSetting) isAsk()      {}
func (AskUploads) isAsk()      {}
func (AskRecord) isAsk()       {}
func (AskRecords) isAsk()      {}
func (AskReleases) isAsk()     {}
func (AskHold) isAsk()         {}
func (AskMarkDamaged) isAsk()  {}
func (AskRelease) isAsk()      {}
func (AskUnreferenced) isAsk() {}

// Limits of queries.
const (
	// DefaultSteps is the number of rows after which a scan ends its page early.
	DefaultSteps = 20_000
	// MaxPage is the maximum number of items in a page.
	MaxPage = 1000
	// MaxPageKeys is the number of bytes of keys after which a page ends early. It leaves room for
	// MaxPage ordinary keys. Without it, a page of the longest keys would take 6 MB as XML.
	MaxPageKeys = 256 << 10
	// MaxAskParts is the maximum number of parts returned for AskParts.
	MaxAskParts = 16
	// MaxAskExtents is the number of extents after which no more parts are returned.
	MaxAskExtents = 1024
	// MaxHoldMs is how long a tail remembers an AskHold.
	MaxHoldMs = 2 * 60 * 1000
)

// Result is the response to a query.
type Result struct {
	Status Status
	ResponseHeader
	Bucket       *BucketRow // for RefusedBucket and AskBucket
	Object       *ObjectResult
	Upload       *Upload
	Parts        []PartResult
	Start        int64 // for AskParts
	More         bool  // for AskUpload, AskIdentities and AskKept: there is another page
	PartList     *PartList
	List         *ListResult
	Uploads      *UploadsResult
	Record       *Record
	Records      *RecordsResult
	Releases     *ReleasesResult
	Work         *ReleaseWork
	Unreferenced []chain.ChunkID
	Marker       *Marker
	Versions     *VersionsResult
	Usage        *Usage
	Setting      *Setting
	Expired      *ExpiredResult
	Unconverted  *UnconvertedResult
	Unfinished   *UnfinishedResult
	Buckets      *BucketsResult
	Identities   []NamedValue
	Kept         []KeptItem `json:",omitempty"`
	Detail       string
	Changes      *ChangesResult
	Activity     *ActivityResult
	Backlogs     *BacklogsResult
	CodeUsers    *CodeUsersResult `json:",omitempty"`
}

// Marker is a delete marker.
type Marker struct {
	VersionID string
	Modified  int64
}

// ObjectResult is a version with the requested additional data.
type ObjectResult struct {
	Object Object
	// Bytes is the inline body, if requested.
	Bytes []byte
	// Parts has all parts of a multipart object, if its bytes were requested. It is empty for an upload
	// layout with more than MaxRowParts.
	Parts PartList
	// Extents contains the object's extents in order, if they were requested and are in the row or
	// in a single manifest.
	Extents []Extent
	// Resolved contains the first part rows of an upload layout, if they were requested and there are
	// at most MaxRowParts.
	Resolved []PartResult
	// Damaged has chunks of the key that recently had no intact copy. It is a hint from the driver.
	Damaged []chain.ChunkID
	// Replication is the state of the version at the replicas of its bucket.
	Replication Replication
}

// PartResult is a part, with its bytes or extents if requested.
type PartResult struct {
	Part    Part
	Bytes   []byte
	Extents []Extent
	// Damaged is set if a chunk of the part recently had no intact copy. The driver sets it, only for AskUpload.
	Damaged bool
}

// ListItem is an object, or a common prefix if Object is nil.
type ListItem struct {
	Key    string
	Object *ListedObject
}

// ListResult is a page of a scan. If More is set, the page ended within the tablet, and the next
// page starts after Next, which is a key or a common prefix. Otherwise the scan reached the end of
// the tablet or of the prefix. Done reports that later tablets contain no further items.
type ListResult struct {
	Items []ListItem
	More  bool
	Next  string
	Done  bool
}

// VersionItem is a version, or a common prefix if Object is nil.
type VersionItem struct {
	Key       string
	Object    *ListedObject
	VersionID string
	IsLatest  bool
	// Position is set in a migrated bucket. Unlike VersionID, it works as AfterVersion even if the version is gone.
	Position string
	// Row is the whole row, if the query asks for it.
	Row *Object
}

// VersionsResult is a page of versions. If More is set, the next page starts after the last item. Done is as in ListResult.
type VersionsResult struct {
	Items []VersionItem
	More  bool
	Done  bool
}

// UploadItem is an upload, or a common prefix if Upload is nil.
type UploadItem struct {
	Key string
	ID  chain.ID128
	// Upload.Meta contains only Owner, StorageClass and Code.
	Upload *Upload
}

// UploadsResult is a page of uploads. Its fields correspond to those of ListResult.
type UploadsResult struct {
	Items   []UploadItem
	More    bool
	NextKey string
	NextID  chain.ID128
	Done    bool
}

// NamedRecord is a bucket record with the bucket's name.
type NamedRecord struct {
	Name   string
	Record Record
	// SettingRev is the rev of the setting that AskRecords names, or 0.
	SettingRev uint64
}

// RecordsResult is a page of bucket records.
type RecordsResult struct {
	Records []NamedRecord
	More    bool
	Next    string
}

// ReleaseItem is a release row.
type ReleaseItem struct {
	Row     []byte
	Bucket  chain.BucketID
	Key     string
	Release Release
	// Held is set by the driver if a read may have held the content within AskReleases.HoldMs.
	Held bool
}

// ReleasesResult is a page of release rows. Earliest is the time of the oldest release row that was
// skipped because it is too new; 0 if there is none.
type ReleasesResult struct {
	Items    []ReleaseItem
	More     bool
	Next     []byte
	Earliest int64
}

// ReleaseWork lists what a worker has to remove before it sends ReleaseDone with Parts and Last. If
// Last is not set, the worker queries again afterwards.
type ReleaseWork struct {
	Extents []Extent
	Parts   []uint32
	Last    bool
}
