package operator

import (
	"context"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
)

// bindings has an entry for each operation of the admin API. The file that implements an operation adds it with bind.
var bindings []func(*Operator) listener.Handler

// bind makes a method the handler of an operation. The method gets only valid requests.
func bind[In, Out any](op adminapi.Operation[In, Out], method func(*Operator, context.Context, In) (Out, error)) {
	bindings = append(bindings, func(o *Operator) listener.Handler {
		return listener.Bind(op, func(ctx context.Context, in In) (Out, error) { return method(o, ctx, in) })
	})
}

// Handlers returns the handlers of all operations of the admin API.
func (o *Operator) Handlers() (all []listener.Handler) {
	for _, binding := range bindings {
		all = append(all, binding(o))
	}
	return all
}
