package traffic

import (
	"errors"
	"fmt"
	"slices"

	"catena/cmd/internal/rig/workload"
)

// Verdict has the figures and findings of a load.
type Verdict struct {
	// Acked counts the acknowledged writes, and MultiChunk those among them with several chunks.
	Acked, MultiChunk int
	// Reads and Lists count the successful ones.
	Reads, Lists int
	// Failed counts the requests without a result, including writes with an unknown outcome.
	Failed int
	// LastFailure is the error of the last of them.
	LastFailure error
	// Groups is the number of checked histories, and ReadBack that of the objects read after the faults.
	Groups, ReadBack int

	// Lost counts acknowledged objects that are missing or unreadable after the faults.
	Lost int
	// Stale counts histories that are not linearizable, and reads and listings that lack an
	// acknowledged object or have a refused one.
	Stale int
	// WrongBytes counts responses with contents that were never written to their key.
	WrongBytes int
	// Undecided counts the histories on which the checker reached no verdict.
	Undecided int
	// Rejected counts valid requests that got a status of the 400 class.
	Rejected int

	findings []error
}

// maxFindings bounds the findings that are described. All are counted.
const maxFindings = 10

// Add adds the figures and findings of another load.
func (v *Verdict) Add(o Verdict) {
	v.Acked, v.MultiChunk, v.Reads, v.Lists = v.Acked+o.Acked, v.MultiChunk+o.MultiChunk, v.Reads+o.Reads, v.Lists+o.Lists
	v.Failed, v.Groups, v.ReadBack = v.Failed+o.Failed, v.Groups+o.Groups, v.ReadBack+o.ReadBack
	v.Lost, v.Stale, v.WrongBytes = v.Lost+o.Lost, v.Stale+o.Stale, v.WrongBytes+o.WrongBytes
	v.Undecided, v.Rejected = v.Undecided+o.Undecided, v.Rejected+o.Rejected
	v.findings = slices.Concat(v.findings, o.findings)
}

func (v Verdict) String() string {
	return fmt.Sprintf("%d lost, %d stale, %d wrong bytes, %d unknown verdicts, %d rejected", v.Lost, v.Stale, v.WrongBytes, v.Undecided, v.Rejected)
}

// Err returns nil if there are no findings. The error wraps workload.ErrContradiction if data was
// lost, stale or wrong.
func (v Verdict) Err() error {
	switch {
	case v.Lost+v.Stale+v.WrongBytes > 0:
		return fmt.Errorf("%w: %s\n%v", workload.ErrContradiction, v, errors.Join(v.findings...))
	case v.Undecided+v.Rejected > 0:
		return fmt.Errorf("traffic: %s\n%v", v, errors.Join(v.findings...))
	}
	return nil
}

// Verdict returns the figures and findings so far. Only Check adds those of the histories.
func (l *Load) Verdict() Verdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.verdict
}

// count increments a field of l.verdict.
func (l *Load) count(field *int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*field++
}

// report records a finding and increments its field of l.verdict.
func (l *Load) report(field *int, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*field++
	if len(l.verdict.findings) < maxFindings {
		l.verdict.findings = append(l.verdict.findings, fmt.Errorf(format, args...))
	}
}

// fail records a request without a result.
func (l *Load) fail(g Gateway, what string, err error) {
	described := fmt.Errorf("%s at %s: %w", what, stamp(g), err)
	switch {
	case hasCode(err, "NoSuchBucket"):
		l.report(&l.verdict.Stale, "%w", described)
	case isRejection(err):
		l.report(&l.verdict.Rejected, "%w", described)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.verdict.Failed++
	l.verdict.LastFailure = described
}
