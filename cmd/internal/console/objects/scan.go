package objects

import (
	"errors"
	"time"

	"catena/cmd/internal/console/web"
)

// reportInterval is how often a scan shows its progress. It is also how long a page waits for its scan.
var reportInterval = 300 * time.Millisecond

// A scan computes a part of a page from listings of any length. Its memory does not grow with them. It lives only as long as its
// request, so the browser cancels it by closing the connection.
type scan interface {
	// run calls report between listings, and returns its error. The scan can be rendered during that call.
	run(report func() error) error
	state() *scanState
}

// scanState is what the template "scan" shows.
type scanState struct {
	Scanned    int64
	IsComplete bool
	// Err is why the scan has ended before it was complete.
	Err error
}

func (s *scanState) state() *scanState { return s }

// renderScan responds with a page. If its scan takes long, the page has the first results, and its script asks streamScan for all.
func renderScan(r *web.Request, page string, s scan) error {
	began := time.Now()
	err := s.run(func() error {
		if time.Since(began) > reportInterval {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	s.state().IsComplete = err == nil
	return r.Render(page, s)
}

// streamScan sends a part of a page repeatedly while its scan runs, and once more when it has ended.
func streamScan(r *web.Request, page, part string, s scan) error {
	reported := time.Now()
	err := s.run(func() error {
		if time.Since(reported) <= reportInterval {
			return nil
		}
		err := r.StreamPart(page, part, s)
		reported = time.Now()
		return err
	})
	s.state().IsComplete, s.state().Err = err == nil, err
	return r.StreamPart(page, part, s)
}
