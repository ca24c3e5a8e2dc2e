package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// Operation is a request of the API with the body In and the response Out. The listener, the client and the reference page all
// derive from its declaration. If In has a method Validate, the listener calls it before the handler.
type Operation[In, Out any] struct{ *Route }

// Route is the part of an Operation that does not depend on its types. A declaration needs only Path.
type Route struct {
	Path string
	// Methods defaults to POST, because a signed request has no query. The client uses the first one.
	Methods []string
	// MaxBody is the size of the largest body. The default is DefaultMaxBody.
	MaxBody int
	// Parallel is the number of requests that a process handles at once. The default is 1.
	Parallel int
	Replay   Replay
	// IsForTokens is set if a Token must sign the request. The admin credentials sign all others.
	IsForTokens bool

	// In and Out are the types of the operation. IsBodyOptional is set if an empty body stands for the zero In. declare sets them.
	In, Out        reflect.Type
	IsBodyOptional bool
}

// DefaultMaxBody is the default of Route.MaxBody.
const DefaultMaxBody = 64 << 10

// Replay is the class in which the listener remembers the signature of a request, to refuse its repetition. Each class has its
// own room, so that the many requests of long jobs and scripts cannot block other changes. A GET may always be repeated.
type Replay int

// The classes of Replay.
const (
	ReplayChanges Replay = iota
	ReplayAllowed        // not remembered
	ReplayJobs           // steps of long jobs, including checks, which change nothing but load all disks
	ReplayIAM            // calls that scripts make for each user or bucket
	ReplayObjects        // checks of single objects
	ReplayTraces         // polls, whose replay would take requests from the watcher
	ReplayTokens         // requests of another site
)

// NoBody is the In of an operation that accepts no body. Its value is nil.
type NoBody *struct{}

// optionalBody is an In that is not sent while it is empty, because older servers accept no body.
type optionalBody interface{ isEmpty() bool }

// routes has all declared operations. It does not change after the initialization of the package.
var routes []*Route

// declare adds an operation to the table.
func declare[In, Out any](r Route) Operation[In, Out] {
	if r.Methods == nil {
		r.Methods = []string{"POST"}
	}
	r.MaxBody, r.Parallel = cmp.Or(r.MaxBody, DefaultMaxBody), cmp.Or(r.Parallel, 1)
	r.In, r.Out = reflect.TypeFor[In](), reflect.TypeFor[Out]()
	r.IsBodyOptional = r.In.Implements(reflect.TypeFor[optionalBody]())
	routes = append(routes, &r)
	return Operation[In, Out]{&r}
}

// Routes returns the table of all operations, ordered by path.
func Routes() []*Route {
	return slices.SortedFunc(slices.Values(routes), func(a, b *Route) int { return strings.Compare(a.Path, b.Path) })
}

// HasBody reports whether the operation accepts a body.
func (r *Route) HasBody() bool { return r.In != reflect.TypeFor[NoBody]() }

// Call sends a request, and returns the response. It returns a *Refusal if the server refuses the request.
func (op Operation[In, Out]) Call(ctx context.Context, c Client, in In) (out Out, err error) {
	body, err := op.encode(in)
	if err != nil {
		return out, err
	}
	response, err := c.exchange(ctx, op.Route, body)
	if err != nil {
		return out, err
	}
	err = json.Unmarshal(response, &out)
	return out, err
}

func (r *Route) encode(in any) ([]byte, error) {
	if !r.HasBody() || r.IsBodyOptional && in.(optionalBody).isEmpty() {
		return nil, nil
	}
	return json.Marshal(in)
}
