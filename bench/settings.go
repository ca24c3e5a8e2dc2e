package bench

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// The operations.
const (
	OpPut       = "put"
	OpGet       = "get"
	OpHead      = "head"
	OpDelete    = "delete"
	OpList      = "list"
	OpMultipart = "multipart"
	OpMixed     = "mixed"
)

// AllOps returns all operations in the best order to run them.
func AllOps() []string {
	return []string{OpPut, OpGet, OpHead, OpList, OpMixed, OpMultipart, OpDelete}
}

// sized reports whether an operation runs once for each size.
func sized(op string) bool { return op != OpList && op != OpMultipart }

// Target is an endpoint under test.
type Target struct {
	// Name is a short unique name for the report.
	Name string
	// Endpoint is host:port.
	Endpoint string
	// TLS selects https. Insecure disables the verification of the certificate.
	TLS, Insecure        bool
	AccessKey, SecretKey string
	// Pids are the server's processes on this machine. It is empty if the server is remote.
	Pids []int
}

// Settings determine what a run does. They are part of the report.
type Settings struct {
	Ops         []string `json:"ops"`
	Sizes       []int64  `json:"sizes"`
	Concurrency int      `json:"concurrency"`
	// Rate is the target number of operations per second, limited by Concurrency. With 0, each worker
	// begins one as soon as its last has ended.
	Rate int `json:"rate,omitempty"`
	// Duration is the duration of a phase per target, if Objects is 0.
	Duration time.Duration `json:"duration_ns"`
	// Objects is the number of operations of a phase per target.
	Objects int `json:"objects,omitempty"`
	// Slice is the approximate duration of a slice.
	Slice time.Duration `json:"slice_ns"`
	// Warmup is the duration of the unmeasured load before each phase, unless Objects is set.
	Warmup time.Duration `json:"warmup_ns"`
	// Prepare is the number of objects of each size to write before reads and deletes, as far as
	// PrepareBytes allows. A phase of deletes ends early if there are no more objects.
	Prepare int `json:"prepare"`
	// ListKeys is the number of keys to list.
	ListKeys int `json:"list_keys"`
	// MultipartSize and PartSize are the sizes of multipart uploads and their parts, in bytes.
	MultipartSize int64 `json:"multipart_size"`
	PartSize      int64 `json:"part_size"`
	// IdleConnections and SlowConnections are the numbers of background connections (Background) of each
	// target.
	IdleConnections int `json:"idle_connections,omitempty"`
	SlowConnections int `json:"slow_connections,omitempty"`
	// UnsignedPayload excludes bodies from the signature.
	UnsignedPayload bool `json:"unsigned_payload"`
	// ExpectContinue makes uploads wait for 100 Continue, like those of the aws CLI.
	ExpectContinue bool `json:"expect_continue,omitempty"`
	// SSE asks for SSE-S3 in each upload.
	SSE bool `json:"sse,omitempty"`
	// Bucket is created if it does not exist.
	Bucket string `json:"bucket"`
	// Keep keeps the objects after the run.
	Keep bool `json:"keep,omitempty"`
	// Timeout bounds an operation, and each request of the preparation and the clean-up, including the bodies.
	Timeout time.Duration `json:"timeout_ns"`
	// Seed determines the data and all random choices.
	Seed uint64 `json:"seed"`
}

// PrepareBytes is the maximum total size of the objects that are written for Prepare, per size and
// target.
const PrepareBytes = 1 << 30

// Defaults returns the default settings.
func Defaults() Settings {
	return Settings{
		Ops: AllOps(), Sizes: []int64{4 << 10, 64 << 10, 1 << 20, 16 << 20}, Concurrency: 16,
		Duration: 10 * time.Second, Slice: 2 * time.Second, Warmup: time.Second,
		Prepare: 2000, ListKeys: 20000, MultipartSize: 64 << 20, PartSize: 8 << 20,
		Bucket: "catena-bench", Timeout: time.Minute, Seed: 1,
	}
}

// Validate returns all problems, joined.
func (s Settings) Validate() error {
	var errs []error
	add := func(bad bool, format string, args ...any) {
		if bad {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	add(len(s.Ops) == 0, "no operation")
	for i, op := range s.Ops {
		add(!slices.Contains(AllOps(), op), "operation %q is not one of %v", op, AllOps())
		add(slices.Contains(s.Ops[:i], op), "operation %q is given twice", op)
	}
	add(len(s.Sizes) == 0, "no size")
	for i, n := range s.Sizes {
		add(n < 0 || n > 5<<30, "size %d is not between 0 and 5 GiB", n)
		add(slices.Contains(s.Sizes[:i], n), "size %d is given twice", n)
	}
	add(s.Concurrency < 1 || s.Concurrency > 4096, "concurrency %d is not between 1 and 4096", s.Concurrency)
	add(s.Rate < 0, "rate %d is negative", s.Rate)
	add(s.Objects < 0, "objects %d is negative", s.Objects)
	add(s.Objects == 0 && s.Duration <= 0, "duration %s is not above 0", s.Duration)
	add(s.Slice <= 0, "slice %s is not above 0", s.Slice)
	add(s.Warmup < 0, "warmup %s is negative", s.Warmup)
	add(s.Prepare < 1, "prepare %d is below 1", s.Prepare)
	add(s.ListKeys < 1 || s.ListKeys > 10_000_000, "list keys %d is not between 1 and 10,000,000", s.ListKeys)
	add(s.PartSize < 5<<20 || s.PartSize > 5<<30, "part size %d is not between 5 MiB and 5 GiB", s.PartSize)
	add(s.MultipartSize < 1 || s.PartSize > 0 && s.MultipartSize > 10000*s.PartSize, "multipart size %d does not fit into 10,000 parts", s.MultipartSize)
	for _, n := range []int{s.IdleConnections, s.SlowConnections} {
		add(n < 0 || n > 20000, "%d background connections are not between 0 and 20,000", n)
	}
	add(s.Bucket == "", "no bucket")
	add(s.Timeout <= 0, "timeout %s is not above 0", s.Timeout)
	return errors.Join(errs...)
}

// checkTargets returns all problems of the targets, joined.
func checkTargets(ts []Target) error {
	var errs []error
	if len(ts) < 1 || len(ts) > 2 {
		errs = append(errs, fmt.Errorf("%d endpoints, want one or two", len(ts)))
	}
	for i, t := range ts {
		if t.Endpoint == "" || t.Name == "" {
			errs = append(errs, fmt.Errorf("endpoint %d has no address or no name", i+1))
		}
		if i > 0 && t.Name == ts[0].Name {
			errs = append(errs, fmt.Errorf("both endpoints have the name %q", t.Name))
		}
	}
	return errors.Join(errs...)
}
