package polled

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func newJobs() *Jobs[string] { return &Jobs[string]{Limit: 1, Wait: time.Second, Expiry: time.Minute} }

func untilCancelled(ctx context.Context) { <-ctx.Done() }

func TestAJobRunsOnlyWhileItIsPolled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it fails if the job is still running at the end
		jobs := newJobs()
		id, err := jobs.Start(context.Background(), "state", untilCancelled)
		require.NoError(t, err)
		for range 2 * jobs.Expiry / jobs.Wait {
			state, isDone, err := jobs.Poll(t.Context(), id)
			require.NoError(t, err)
			require.False(t, isDone)
			require.Equal(t, "state", state)
		}
		time.Sleep(jobs.Expiry)
		_, _, err = jobs.Poll(t.Context(), id)
		require.ErrorIs(t, err, ErrUnknown)
	})
}

func TestAJobThatIsDoneKeepsItsResultAndFreesItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		jobs, began := newJobs(), time.Now()
		defer jobs.Close()
		id, err := jobs.Start(t.Context(), "first", func(context.Context) { time.Sleep(time.Millisecond) })
		require.NoError(t, err)
		_, err = jobs.Start(t.Context(), "second", untilCancelled)
		require.ErrorIs(t, err, ErrTooMany)
		for range 2 {
			_, isDone, err := jobs.Poll(t.Context(), id)
			require.NoError(t, err)
			require.True(t, isDone)
		}
		require.Equal(t, time.Millisecond, time.Since(began))
		_, err = jobs.Start(t.Context(), "second", untilCancelled)
		require.NoError(t, err)

		jobs.Remove(id)
		_, _, err = jobs.Poll(t.Context(), id)
		require.ErrorIs(t, err, ErrUnknown)
	})
}

func TestCloseCancelsJobsAndWaitsForThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		jobs, began := newJobs(), time.Now()
		_, err := jobs.Start(t.Context(), "", func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(time.Second)
		})
		require.NoError(t, err)
		jobs.Close()
		require.Equal(t, time.Second, time.Since(began))
		_, err = jobs.Start(t.Context(), "", untilCancelled)
		require.ErrorIs(t, err, ErrClosed)
	})
}
