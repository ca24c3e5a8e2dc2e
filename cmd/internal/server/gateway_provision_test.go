package server

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/provision"
)

func TestProvisioningOutlastsAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		outage, readyFrom time.Duration
		answer            error
		isApplied         bool
	}{
		"short outage": {outage: 5 * time.Second, readyFrom: 5 * time.Second, isApplied: true},
		"long outage":  {outage: 10 * time.Minute, readyFrom: provisionPatience, isApplied: true},
		"server stops": {outage: 2 * time.Hour, readyFrom: provisionPatience},
		"refusal":      {answer: &adminapi.Refusal{Reason: "taken"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			begin, readyAt := time.Now(), time.Time{}
			apply := func() error {
				if time.Since(begin) < c.outage {
					return provision.ErrStopped
				}
				return c.answer
			}
			require.Equal(t, c.isApplied, keepApplying(ctx, slog.New(slog.DiscardHandler), apply, sync.OnceFunc(func() { readyAt = time.Now() })), name)
			require.WithinRange(t, readyAt, begin.Add(c.readyFrom), begin.Add(2*c.readyFrom), name)
		})
	}
}
