package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/objectd/idle"
	"catena/s3api/edge"
	"catena/s3api/route"
	"catena/s3api/sigv4"
)

func TestTheGenerationRisesAfterTheLastUseAndThenRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// raises returns the seconds of a day in which the generation rises, if the disks are used for some seconds.
		raises := func(disks *idle.Tracker, used int) (at []int) {
			raisedAt := time.Now()
			for second := 1; second <= 24*3600; second++ {
				time.Sleep(time.Second)
				if second <= used {
					disks.Use()
				}
				if isProgressDue(disks, time.Since(raisedAt)) {
					at, raisedAt = append(at, second), time.Now()
				}
			}
			return at
		}
		require.Equal(t, []int{60, 120, 141}, raises(idle.New(), 130))
		require.Equal(t, []int{60, 71}, raises(idle.New(), 60), "a use may follow the write of its second")
		require.Len(t, raises(nil, 0), 24*60)
	})
}

func TestWhichRequestsWaitForTheDisks(t *testing.T) {
	const spinUp = 30 * time.Second
	for _, c := range []struct {
		op                 route.Operation
		isAnonymous        bool
		authorize, handler time.Duration
	}{
		{op: route.GetObject, authorize: spinUp},
		{op: route.PutObject, authorize: spinUp},
		{op: route.ListObjectsV2, authorize: spinUp},
		{op: route.UploadPart, authorize: spinUp},
		{op: route.GetObject, isAnonymous: true, handler: spinUp},
		{op: route.HeadBucket},
		{op: route.Extension},
		{op: route.QueueAPI},
	} {
		synctest.Test(t, func(t *testing.T) {
			srv := &server{serverConfig: serverConfig{idle: idle.New()}}
			srv.idle.OnWake(func() { time.Sleep(spinUp) })
			time.Sleep(time.Hour)
			cfg := srv.awaitDisks(edge.Config{
				Authorize: func(context.Context, *edge.Request) (edge.Permit, error) { return nil, nil },
				Handler:   func(context.Context, *edge.Request) (*edge.Response, error) { return nil, nil },
			})
			req, began := &edge.Request{Request: &route.Request{Op: c.op}, Principal: sigv4.Principal{Anonymous: c.isAnonymous}}, time.Now()
			_, err := cfg.Authorize(t.Context(), req)
			require.NoError(t, err)
			require.Equal(t, c.authorize, time.Since(began), c.op)
			_, err = cfg.Handler(t.Context(), req)
			require.NoError(t, err)
			require.Equal(t, c.authorize+c.handler, time.Since(began), c.op)
		})
	}
}
