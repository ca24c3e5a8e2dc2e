package load

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/s3api/objects"
)

// ErrContradiction is wrapped by an error if the store has lost, changed or invented data.
var ErrContradiction = errors.New("load: contradicts what was acknowledged")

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
	// Groups is the number of checked histories, and ReadBack that of the reads of Check.
	Groups, ReadBack int

	// Lost counts acknowledged objects that Check has not found, and requests whose bucket or source was gone.
	Lost int
	// Stale counts histories that are not linearizable, and reads and listings with an old, refused or missing
	// content.
	Stale int
	// WrongBytes counts responses with contents that were never written to their key.
	WrongBytes int
	// Undecided counts the histories on which the checker reached no verdict.
	Undecided int
	// Rejected counts valid requests with an error that no fault explains, such as a status of the 400 class.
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

// Err returns nil if there are no findings. The error wraps ErrContradiction if data was
// lost, stale or wrong.
func (v Verdict) Err() error {
	switch {
	case v.Lost+v.Stale+v.WrongBytes > 0:
		return fmt.Errorf("%w: %s: %v", ErrContradiction, v, errors.Join(v.findings...))
	case v.Undecided+v.Rejected > 0:
		return fmt.Errorf("load: %s: %v", v, errors.Join(v.findings...))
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
func (l *Load) report(field *int, finding error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*field++
	if len(l.verdict.findings) < maxFindings {
		l.verdict.findings = append(l.verdict.findings, finding)
	}
}

func stamp() string { return time.Now().UTC().Format("15:04:05.000") }

// contradict reports a wrong response, and returns an ErrContradiction.
func (c *client) contradict(field *int, format string, args ...any) error {
	text := fmt.Sprintf("%s (%s, %s)", fmt.Sprintf(format, args...), c.store, stamp())
	c.report(field, errors.New(text))
	return fmt.Errorf("%w: %s", ErrContradiction, text)
}

// fail records a request without a result, and returns its error. That is a finding unless a fault explains it.
func (c *client) fail(what string, err error) error {
	switch k := objects.KindOf(err); {
	case k == objects.KindNoSuchBucket, k == objects.KindNoSuchKey: // no client deletes a bucket, or the source of its copy
		err = c.contradict(&c.verdict.Lost, "LOST what %s needs: %v", what, err)
	case !isTemporary(err):
		c.report(&c.verdict.Rejected, fmt.Errorf("%s at %s: %w", what, c.store, err))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.verdict.Failed++
	c.verdict.LastFailure = err
	return err
}
