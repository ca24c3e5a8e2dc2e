package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
)

// mutantExitCode returns the exit code for a build in which a rule is disabled. The run succeeds if
// it has detected lost, wrong or invented data, or a healthy server that does not respond for
// acknowledged data (see load.ErrUnanswered). Other errors say nothing about the rule, such as a
// failed start, a full disk, the end of the run, or a chain that is not filled in time.
func mutantExitCode(mode, bug string, err error, out, errOut io.Writer) int {
	if !caught(err) {
		fmt.Fprintf(errOut, "%s: the build with %s was not caught: %v\n", mode, bug, err)
		return 1
	}
	first, _, _ := strings.Cut(err.Error(), "\n")
	fmt.Fprintf(out, "%s: the build with %s is caught: %s\n", mode, bug, first)
	return 0
}

func caught(err error) bool {
	return errors.Is(err, load.ErrContradiction) || errors.Is(err, load.ErrUnanswered)
}

// checkTested returns an error if a run without errors has not tested anything.
func (r Result) checkTested() error {
	switch {
	case r.Rounds == 0:
		return errors.New("torture: no round was completed: nothing was tested")
	case r.Acked == 0 || r.Keys == 0:
		return errors.New("torture: no write was acknowledged: nothing was tested")
	}
	return nil
}

// checkHealthy returns nil if the server must be able to respond: the process is alive, /healthz and
// the status respond, and at most one store is lost. Otherwise, it returns the reason why not.
func (r *run) checkHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if r.srv.CheckAlive() != nil {
		return errors.New("the server has ended")
	}
	code, _, err := r.srv.AdminGet(ctx, "/healthz")
	if err != nil {
		return fmt.Errorf("/healthz does not respond: %w", err)
	}
	if code != http.StatusOK {
		return fmt.Errorf("/healthz returns %d", code)
	}
	st, err := r.status(ctx)
	if err != nil {
		return fmt.Errorf("status: %w", err)
	}
	return checkStores(st.Stores)
}

// checkStores returns an error if more than one store is lost. A run removes only one at a time, so
// the others were lost for external reasons. A full store does not count as lost, since it still
// responds.
func checkStores(stores []adminapi.Store) error {
	lost := 0
	for _, s := range stores {
		// The place of a replaced one was filled.
		if s.State != "replaced" && !s.Serves() {
			lost++
		}
	}
	if lost > 1 {
		return fmt.Errorf("%d stores are lost at once", lost)
	}
	return nil
}
