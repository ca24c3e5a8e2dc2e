package adminapi

import (
	"context"
	"encoding/json"
)

// Direct returns a client that calls the handlers in this process, with their validation, limits and log lines.
// It checks no signature, so the caller must authorize each call.
func (a *API) Direct(by Caller) Client {
	return Client{direct: func(ctx context.Context, method, path string, body []byte) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, apiTimeout)
		defer cancel()
		out, err := a.dispatch(ctx, by, method, path, body)
		if err != nil {
			return nil, err
		}
		return json.Marshal(out)
	}}
}
