package standby

import (
	"context"
	"encoding/json"
	"errors"

	"catena/chain/tablet"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/writer"
	"catena/s3api/s3err"
)

// This file stores the writer record of a single replica, a bucket that receives copies at a site that is no standby. The record
// lets the source notice that it is outdated (package writer). This site only stores it.

// writerSpace has the records by the id of their bucket.
const writerSpace = "replica-writer"

// decodeWriter returns the zero record for one that is missing or damaged.
func decodeWriter(e *registry.Entry) (r writer.Record) {
	if e == nil || json.Unmarshal(e.Public, &r) != nil {
		return writer.Record{}
	}
	return r
}

// writersBucket returns the record of the call's bucket. Until the cluster is upgraded, it refuses like release 0.4: the operator
// could still return to that release, which accepts writes without advancing the record.
func (c *call) writersBucket(ctx context.Context) (*tablet.Record, error) {
	if err := c.requireSwitchLevel(); err != nil {
		return nil, s3err.NewMessage(s3err.NotImplemented, err.Error())
	}
	return c.replicaRecord(ctx)
}

func (c *call) readWriter(ctx context.Context) error {
	rec, err := c.writersBucket(ctx)
	if err != nil {
		return err
	}
	e, err := c.records.Get(ctx, writerSpace, rec.ID.String())
	if errors.Is(err, registry.ErrNotFound) {
		return nil
	}
	c.reply.Writer = decodeWriter(&e)
	return err
}

func (c *call) setWriter(ctx context.Context) error {
	rec, err := c.writersBucket(ctx)
	if err != nil {
		return err
	}
	public, err := json.Marshal(c.Writer)
	if err != nil || len(public) > maxText || c.in != nil {
		return invalid("The record is too large, or the bucket is no single replica.")
	}
	return c.sourceRecords.Update(ctx, writerSpace, rec.ID.String(), func(old *registry.Entry) (*registry.Entry, error) {
		if decodeWriter(old).Token != c.Version {
			return nil, conflict(replica.CodeOtherWriter, "The record of the writer has changed.")
		}
		return &registry.Entry{Public: public}, nil
	})
}
