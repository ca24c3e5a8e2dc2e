package listener

import (
	"context"
	"encoding/json"

	"catena/cmd/internal/manage/adminapi"
)

// Direct returns a client that calls the handlers in this process, with their validation, limits and log lines.
// It checks no signature, so the caller must authorize each call.
func (a *API) Direct(by adminapi.Caller) adminapi.Client {
	return adminapi.Client{Direct: func(ctx context.Context, r *adminapi.Route, body []byte) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, apiTimeout)
		defer cancel()
		out, err := a.dispatch(ctx, by, r.Methods[0], r.Path, body)
		if err != nil {
			return nil, err
		}
		return json.Marshal(out)
	}}
}
