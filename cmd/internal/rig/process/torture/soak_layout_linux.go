package torture

import (
	"context"
	"errors"
	"fmt"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
)

// soakDisks has the sizes of the disks of three hosts, of the standby, and of the disk that replaces a lost one. It is read-only.
// The code 4+2 needs each disk for each object, so a narrower code holds far more.
var soakDisks = []int64{32 << 30, 16 << 30, 24 << 30, 24 << 30, 32 << 30, 6 << 30, 64 << 30, 32 << 30}

// withNewLayout is an extraFault at whose start the cluster begins to move to its best layout. The move may last into later rounds.
func (s *soak) withNewLayout(ctx context.Context, during func() error) error {
	apply := func() (adminapi.Layout, error) {
		return adminapi.OpLayout.Call(ctx, s.survivor.Admin(), adminapi.LayoutRequest{Apply: true})
	}
	layout, err := apply()
	if errors.Is(err, adminapi.ErrUnavailable) { // the forecasts may take too long on a busy machine
		s.logf("the request for a new layout is repeated: %v", err)
		layout, err = apply()
		layout.Changed = layout.Changed || layout.Present.Code == layout.Best.Code // by the first request
	}
	if err != nil {
		return err
	}
	if !layout.Changed || layout.Best.Code.IsZero() || layout.Best.Code == s.Code {
		return fmt.Errorf("torture: the cluster does not move from %s to another code: %+v", s.Code, layout)
	}
	s.logf("move from %s to %s", s.Code, layout.Best.Code)
	s.Code = layout.Best.Code
	return during()
}

// awaitLayout waits until no move is left. No object may then have a chunk in another code. No client may write meanwhile.
func (s *soak) awaitLayout(ctx context.Context) error {
	// Faults leave unfinished uploads behind, for which a move waits.
	retry.Pause(ctx, restPeriod)
	if _, err := s.survivor.Run(ctx, "bucket", "abort-uploads", "--older-than", "1s"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeWithin)
	defer cancel()
	if _, err := s.survivor.Run(ctx, "plan", "wait"); err != nil {
		return err
	}
	for o := range s.coded {
		page, err := adminapi.OpObject.Call(ctx, s.survivor.Admin(), adminapi.ObjectRequest{Bucket: o.Bucket, Key: o.Key})
		if err != nil {
			return err
		}
		for _, p := range page.Pieces {
			if !p.Code.IsZero() && p.Code != s.Code {
				return fmt.Errorf("torture: %s/%s still has the code %s after the move", o.Bucket, o.Key, p.Code)
			}
		}
	}
	s.logf("%d objects have the code %s", len(s.coded), s.Code)
	return nil
}
