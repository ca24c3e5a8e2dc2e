package objects

import (
	"context"

	"catena/chain/tablet"
)

// Record is a record of an account, a user or a policy. A Backend does not interpret it. An empty Value stands for a
// record that does not exist.
type Record = tablet.NamedValue

// Records stores the records of accounts, users and policies.
type Records interface {
	// ScanRecords atomically reads one page of records, sorted by name. Their names have the prefix and are greater than after.
	ScanRecords(ctx context.Context, prefix, after string) (page []Record, more bool, err error)
	// CommitRecords writes and deletes records atomically. It returns KindConflict unless the record expect.Name has
	// expect.Value. There can be 1,000 changes, with distinct names and MaxSetting bytes in total.
	CommitRecords(ctx context.Context, expect Record, changes []Record) error
	// CommitRecordsInReserve is like CommitRecords, but a full store does not refuse it with KindFull. It uses the space that is
	// reserved for deletes, so the caller must limit it.
	CommitRecordsInReserve(ctx context.Context, expect Record, changes []Record) error
}

// AccessSetting is the name of the setting that holds a bucket's policy and ACL. Gateways of earlier releases would ignore it,
// so PutSetting returns KindNeedsUpgrade until all have been replaced.
const AccessSetting = tablet.AccessSetting
