package standby

import (
	"context"
	"errors"
	"strconv"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/protocol"
	"catena/s3api"
	"catena/s3api/cluster"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// This file lets a source repair the copies that this site cannot read. The source asks for the next damaged range of a version,
// and sends its bytes. The backend accepts only bytes that match the version's checksums, so a source can only restore what was
// there.

func (c *call) damage(ctx context.Context) (err error) {
	if _, err := c.replicaRecord(ctx); err != nil {
		return err
	}
	if c.Key == "" || c.Version == "" || c.Offset < 0 {
		return invalid("The key, the version or the offset is invalid.")
	}
	c.reply.Damage, err = c.cfg.Backend.NextDamage(ctx, c.Bucket.Name, c.Key, c.Version, c.Offset)
	return err
}

// isRepair reports whether a request is a repair. The importer has then authorized it as an import of a replica.
func isRepair(req *edge.Request) bool {
	return req.Op == route.PutObject && req.Query.Has(imports.RepairParam) && req.Header.Has(protocol.RunHeader) && req.Header.Has(protocol.ReplicaHeader)
}

func (s *Service) repair(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	id := req.Query.Get(imports.RepairParam)
	run, runErr := strconv.ParseUint(req.Header.Get(protocol.RunHeader), 10, 64)
	offset, err := strconv.ParseInt(req.Query.Get(imports.OffsetParam), 10, 64)
	if err != nil || runErr != nil || run == 0 || id == "" || len(id) > maxText {
		return nil, invalid("The run, the version or the offset is invalid.")
	}
	ctx = objects.WithImport(ctx, objects.Import{Run: run})
	err = s.cfg.Backend.Repair(ctx, req.Bucket, req.Key, id, cluster.Damage{Offset: offset, Size: req.Body.Length()}, req.Body)
	switch {
	case errors.Is(err, cluster.ErrOtherBytes):
		return nil, s3err.NewMessage(s3err.BadDigest, "The bytes do not match the ETag and the checksum that the replica has recorded.")
	case errors.Is(err, cluster.ErrIntact), errors.Is(err, cluster.ErrSuperseded):
		return nil, errBehind("The replica has no such damage.")
	case err != nil:
		return nil, s3api.BackendError(req, err)
	}
	s.cfg.Replications.ForgetDamage(cluster.ObjectName{Bucket: req.Bucket, Key: req.Key}, id)
	s.cfg.Logger.Info("repaired an object with bytes from its source", "bucket", req.Bucket, "key", req.Key, "version", id)
	return &edge.Response{}, nil
}
