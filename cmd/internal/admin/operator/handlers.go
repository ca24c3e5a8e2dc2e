package operator

import (
	"context"

	"catena/cmd/internal/manage/adminapi"
)

// bindings has an entry for each operation of the admin API. The file that implements an operation adds it with bind.
var bindings []func(*Operator) adminapi.Handler

// bind makes a method the handler of an operation. The method gets only valid requests.
func bind[In, Out any](op adminapi.Operation[In, Out], method func(*Operator, context.Context, In) (Out, error)) {
	bindings = append(bindings, func(o *Operator) adminapi.Handler {
		return adminapi.Bind(op, func(ctx context.Context, in In) (Out, error) { return method(o, ctx, in) })
	})
}

// Handlers returns the handlers of all operations of the admin API.
func (o *Operator) Handlers() (all []adminapi.Handler) {
	for _, binding := range bindings {
		all = append(all, binding(o))
	}
	return all
}
