package main

import (
	"context"

	"catena/cmd/internal/admin"
)

func (f *fakeCluster) Scrub(context.Context, admin.ScrubRequest) (admin.ScrubResponse, error) {
	return admin.ScrubResponse{}, nil
}
