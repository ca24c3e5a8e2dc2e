package standby

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/standby/pointintime"
)

// This file implements `catena replicate promote --at TIME --dry-run`.

// maxPreviewKeys bounds the keys that a dry run names. It counts all of them.
const maxPreviewKeys = 100

// previewPromotion lists what a promotion to an earlier time would change, and writes nothing.
func (s *Service) previewPromotion(ctx context.Context, p *promotion) error {
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil {
		return err
	}
	if in == nil {
		return refuse("this site is not a standby, or has lost its history")
	}
	out, err := outboundRecord.read(ctx, s.records)
	if err != nil {
		return err
	}
	if err := checkPromotion(in, out, p.request); err != nil {
		return err
	}
	in.RestoreTo = p.request.At
	past, err := s.catalogs.catalogAt(ctx, in.RestoreTo)
	if err != nil {
		return err
	}
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(records)) {
		if !in.isTakenByPromotion(records[name].Migration) {
			continue
		}
		if _, err := s.rewindKeys(ctx, p, name, in.RestoreTo.UnixMilli()); err != nil {
			return fmt.Errorf("bucket %s: %w", name, err)
		}
	}
	a := &applier{Service: s, in: in}
	changes, err := a.differences(ctx, past, func(catalogItem) bool { return true })
	p.changes = append(limitChanges(changes), p.changes...)
	return err
}

// preview counts the steps for a key, instead of taking them.
func (p *promotion) preview(bucket, key string, steps pointintime.Steps) {
	p.removed.Add(int64(len(steps.Remove)))
	p.restored.Add(int64(len(steps.Reinstate)))
	change := adminapi.SiteChange{Kind: "object", Name: bucket + "/" + key}
	switch {
	case steps.Lost > 0:
		change.Effect = adminapi.EffectMissing
	case len(steps.Reinstate) > 0:
		change.Effect = adminapi.EffectReturns
	case len(steps.Remove) > 0:
		change.Effect = adminapi.EffectHidden
	}
	if change.Effect != "" && len(p.changes) < maxPreviewKeys {
		p.changes = append(p.changes, change)
	}
}
