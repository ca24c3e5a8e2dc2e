package objects

import "context"

type yieldKey struct{}

// WithYield returns a context for a call of a Backend that occupies something which other requests need. The Backend calls yield
// between the steps of a long call, and ends the call if it fails.
func WithYield(ctx context.Context, yield func(context.Context) error) context.Context {
	return context.WithValue(ctx, yieldKey{}, yield)
}

// Yield calls the function of WithYield, if there is one. It must be called in the goroutine that has called the Backend.
func Yield(ctx context.Context) error {
	if yield, ok := ctx.Value(yieldKey{}).(func(context.Context) error); ok {
		return yield(ctx)
	}
	return nil
}
