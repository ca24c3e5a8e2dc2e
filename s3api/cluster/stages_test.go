package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
	"catena/s3api/stage"
)

const ms = time.Millisecond

// slowBody takes 7 ms for each read, which the HTTP server would record.
type slowBody struct {
	*body
	times *stage.Times
}

func (b slowBody) Read(p []byte) (int, error) {
	defer b.times.Record(stage.Body, time.Now())
	time.Sleep(7 * ms)
	return b.body.Read(p)
}

// slowFixture is a fixture in which each step takes a different time.
func slowFixture(t *testing.T, opts ...func(*clusterConfig)) *fixture {
	f := newFixture(t, opts...)
	f.mem.OnQuery = func(tablet.Query) error { time.Sleep(3 * ms); return nil }
	f.mem.Fate = func(tablet.Command) clustertest.Fate { time.Sleep(20 * ms); return clustertest.Arrives }
	f.mem.SetFault(func(s clustertest.Step, _ chain.ChainID, _ data.Header) (error, bool) {
		time.Sleep(map[clustertest.Step]time.Duration{
			clustertest.StepCreate: 1 * ms, clustertest.StepWrite: 2 * ms, clustertest.StepSeal: 100 * ms,
			clustertest.StepRead: 5 * ms, clustertest.StepClone: 50 * ms,
		}[s])
		return nil, false
	})
	return f
}

// TestStages checks what each operation waits for. In these tests nothing else takes time. So the
// stages must add up to the duration of the operation, also if it works on several chunks at once.
func TestStages(t *testing.T) {
	// read reads an object for a client that takes 4 ms for each piece.
	read := func(key string) func(f *fixture, times *stage.Times) {
		return func(f *fixture, times *stage.Times) {
			ctx := stage.With(ctx, times)
			o, err := f.Get(ctx, "b", key, "")
			require.NoError(t, err)
			defer o.Close()
			r, err := o.Range(ctx, 0, o.Info().Size)
			require.NoError(t, err)
			defer r.Close()
			for err == nil {
				if _, err = next(r); err == nil {
					began := time.Now()
					time.Sleep(4 * ms)
					times.Record(stage.Send, began)
				}
			}
			require.Equal(t, io.EOF, err)
		}
	}
	put := func(size int) func(f *fixture, times *stage.Times) {
		return func(f *fixture, times *stage.Times) {
			_, err := f.Put(stage.With(ctx, times), objects.Put{Bucket: "b", Key: "new"}, slowBody{newBody(noise(4, size)), times})
			require.NoError(t, err)
		}
	}
	clone := func(a checksum.Algorithm) func(f *fixture, times *stage.Times) {
		return func(f *fixture, times *stage.Times) {
			_, err := f.Copy(stage.With(ctx, times), objects.Copy{SourceBucket: "b", SourceKey: "chunks", Bucket: "b", Key: "copy", Algorithm: a})
			require.NoError(t, err)
		}
	}
	for _, c := range []struct {
		name string
		run  func(f *fixture, times *stage.Times)
		want stage.Times
	}{
		{"put inline", put(500), stage.Times{stage.Body: 14 * ms, stage.IndexWrite: 20 * ms}},
		// It opens three chunks in 1 ms each, and writes four frames in 2 ms each. The last chunk has been sealed
		// after 100 ms. During the first 7 of these, the request looks for the end of the body.
		{"put chunks", put(250_000), stage.Times{stage.Body: 42 * ms, stage.DataWrite: 104 * ms, stage.IndexWrite: 20 * ms}},
		// The fourth chunk is opened when the first one has been sealed, after 66 ms.
		{"put many chunks", put(350_000), stage.Times{stage.Body: 56 * ms, stage.DataWrite: 173 * ms, stage.IndexWrite: 20 * ms}},
		{"get inline", read("inline"), stage.Times{stage.IndexRead: 3 * ms, stage.Send: 4 * ms}},
		// It reads 12 pieces, each in 5 ms. From the third one on, it does so while the client takes 4 ms
		// for the previous one.
		{"get chunks", read("chunks"), stage.Times{stage.IndexRead: 3 * ms, stage.DataRead: 20 * ms, stage.Send: 48 * ms}},
		// The three chunks are cloned at the same time.
		{"copy", clone(checksum.None), stage.Times{stage.IndexRead: 3 * ms, stage.DataWrite: 50 * ms, stage.IndexWrite: 20 * ms}},
		// It takes the pieces without delay, so several are read at once.
		{"copy that reads its source", clone(checksum.SHA256), stage.Times{
			stage.IndexRead: 3 * ms, stage.DataRead: 15 * ms, stage.DataWrite: 50 * ms, stage.IndexWrite: 20 * ms}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := slowFixture(t)
				f.put("inline", noise(1, 500))
				f.put("chunks", noise(2, 250_000))
				var times stage.Times
				began := time.Now()
				c.run(f, &times)
				total := time.Since(began)
				for s, d := range times.All() {
					t.Log(s, d)
					total -= d
				}
				require.Zero(t, total, "time that no stage has, or that two have")
				require.Equal(t, c.want, times)
			})
		})
	}
}

// TestStagesOfALongChunk has a chunk of three frames. The last one is written while it arrives.
func TestStagesOfALongChunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := slowFixture(t, func(c *clusterConfig) { c.ChunkSize = 1 << 20 })
		f.put("first", noise(1, 2000))
		var times stage.Times
		began := time.Now()
		_, err := f.Put(stage.With(ctx, &times), objects.Put{Bucket: "b", Key: "k"}, slowBody{newBody(noise(1, 600_000)), &times})
		require.NoError(t, err)
		require.Equal(t, time.Since(began), times[stage.Body]+times[stage.DataWrite]+times[stage.IndexWrite])
	})
}

// TestStagesOfSharedCommands has two uploads that need the time of an idle tablet. The second one
// waits for the command of the first.
func TestStagesOfSharedCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := slowFixture(t)
		var times [2]stage.Times
		var errs [2]error
		for i := range times {
			go func() {
				put := objects.Put{Bucket: "b", Key: fmt.Sprint(i)}
				_, errs[i] = f.Put(stage.With(ctx, &times[i]), put, newBody(noise(1, 2000)))
			}()
			synctest.Wait()
		}
		time.Sleep(time.Second)
		synctest.Wait()
		require.NoError(t, errors.Join(errs[:]...))
		require.Equal(t, 1, f.mem.Arrived("Empty"))
		for _, got := range times {
			require.Equal(t, stage.Times{stage.DataWrite: 103 * ms, stage.IndexWrite: 40 * ms}, got)
		}
	})
}

// turns is an index whose commands first wait for 5 ms for others.
type turns struct{ cluster.Index }

func (x turns) Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error) {
	began := time.Now()
	time.Sleep(5 * ms)
	stage.Record(ctx, stage.Queue, began)
	return x.Index.Do(ctx, owner, cmd)
}

func TestTheTurnOfACommandIsNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := slowFixture(t, func(c *clusterConfig) { c.Index = turns{c.Index} })
		f.put("first", noise(1, 500))
		var times stage.Times
		_, err := f.Put(stage.With(ctx, &times), objects.Put{Bucket: "b", Key: "k"}, newBody(noise(1, 500)))
		require.NoError(t, err)
		require.Equal(t, stage.Times{stage.Queue: 5 * ms, stage.IndexWrite: 20 * ms}, times)
	})
}

// next returns the next frame of a reader, as the handler of a GET does.
func next(r io.Reader) ([]byte, error) {
	if f, ok := r.(interface{ Next() ([]byte, error) }); ok {
		return f.Next()
	}
	b := make([]byte, tablet.MaxInline)
	n, err := r.Read(b)
	return b[:n], err
}
