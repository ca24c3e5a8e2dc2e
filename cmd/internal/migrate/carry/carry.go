package carry

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/manage/adminapi"
)

// Config names the two stores. Fields are required unless they are options.
type Config struct {
	// Target reads and changes the settings here, and Importer the identities. Both have the keys of the first root.
	Source, Target *s3client.Client
	Importer       *imports.Client
	// SourceName is the URL under which the server records the source.
	SourceName string
	// Admin runs a request against the target's admin API.
	Admin func(context.Context, func(context.Context, adminapi.Client) error) error
	// Say receives a line for each identity that is removed or disabled.
	Say func(string)
	// AcceptRemovals is the option to follow a source that may have lost identities. It ends with the first Apply that succeeds,
	// because the operator has seen only those losses.
	AcceptRemovals bool
	// HasOutsideRootKey is set if the key that protects encrypted objects here is not on the disks of the data.
	HasOutsideRootKey bool
}

// Mode selects what a call does with the differences that it finds.
type Mode int

const (
	// Plan reports them. The bucket need not exist here.
	Plan Mode = iota
	// Apply removes them. It must not be used for a finished bucket.
	Apply
	// Compare reports them.
	Compare
)

// Result is the outcome of a call. It has no secret.
type Result struct {
	// Changes has a phrase for each write that Apply has made, or would make.
	Changes   []string
	Leftovers []adminapi.Leftover
	// LacksRestriction is set if a setting that may restrict public objects has not arrived whole.
	LacksRestriction bool
	// Notes are for the operator, and do not keep a migration from finishing.
	Notes []string
	// Checked has a phrase for each independent check that has passed, and Unknown one for each thing that could not be checked.
	Checked, Unknown []string
}

func (r *Result) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// noteProxies warns of a condition on the client's address. MinIO believes any X-Forwarded-For, and Catena only that of a named proxy.
func (r *Result) noteProxies(subject, policy string) {
	if strings.Contains(strings.ToLower(policy), "aws:sourceip") {
		r.note("%s depends on aws:SourceIp. Behind a proxy, start Catena with --trusted-proxies, or all clients get the rights of the proxy's address.", subject)
	}
}

// Carrier serves one migration. It is safe for concurrent use.
type Carrier struct {
	cfg                  Config
	sourceAPI, targetAPI endpoint
	product              atomic.Pointer[product]
	keys                 sync.Map // has the named keys that exist here
	// defaults has the buckets for which storeDefault has succeeded.
	defaults sync.Map
	// lacksDefault has, for each bucket, whether neither store has a default encryption for it.
	lacksDefault sync.Map
	// refusals has Catena's error for each document that Apply could not store. Otherwise Compare would take it for a pending change.
	refusals sync.Map
	// targetsTurn is held while a bucket adds the targets of its rules.
	targetsTurn sync.Mutex
	// trustsOperators is set by Identities. Without it, buckets add no targets.
	trustsOperators atomic.Bool

	// turn is held during Identities, and guards the fields below.
	turn            chan struct{}
	acceptsRemovals bool
	applied         *appliedExport
	iamRefusals     map[string]string
}

// New returns a carrier. It sends no request.
func New(cfg Config) *Carrier {
	return &Carrier{
		cfg: cfg, sourceAPI: endpoint{cfg.Source}, targetAPI: endpoint{cfg.Target},
		turn: make(chan struct{}, 1), acceptsRemovals: cfg.AcceptRemovals, iamRefusals: map[string]string{},
	}
}
