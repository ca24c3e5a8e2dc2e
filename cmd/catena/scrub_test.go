package main

import (
	"context"

	"catena/cmd/internal/manage/adminapi"
)

func (f *fakeCluster) Scrub(context.Context, adminapi.ScrubRequest) (adminapi.ScrubResponse, error) {
	return adminapi.ScrubResponse{}, nil
}
