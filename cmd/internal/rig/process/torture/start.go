package torture

import (
	"context"
	"fmt"
	"io"
	"strings"

	"catena/chain"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/process/harness"
)

// minSegmentSize has room for the headers and one chunk.
const minSegmentSize = chain.MaxChunk + datadir.DefaultSegmentSize%chain.MaxChunk

// createCluster prepares the directories for the first start. The server has no flag for the size of segments.
func (r *run) createCluster(segmentSize int64) error {
	set, err := datadir.Open(datadir.Config{Dirs: r.dirs, StateDir: r.options.StateDir, SegmentSize: segmentSize})
	if err == nil {
		set.Close()
	}
	return err
}

// start starts the server. If it does not get ready, it kills the server. The error then has the responses of
// /readyz and the server's log, because such a failure may not happen again in hundreds of rounds.
func (r *run) start(ctx context.Context) error {
	options, log := r.options, &harness.Log{Limit: 256 << 10}
	options.Log = io.MultiWriter(log, r.options.Log)
	srv, err := harness.Launch(options)
	if err != nil {
		return err
	}
	r.srv = srv
	err = srv.WaitReady(ctx)
	r.res.SlowestRestart = max(r.res.SlowestRestart, srv.Ready)
	if err == nil {
		return nil
	}
	srv.Kill() // also waits for its last output
	return fmt.Errorf("%w\nresponses of /readyz:\n%s\nlog of this start:\n%s", err, strings.Join(srv.NotReady, "\n"), log)
}
