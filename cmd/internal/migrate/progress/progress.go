package progress

import "catena/cmd/internal/manage/adminapi"

// The status has this document, so package adminapi defines its types.
type (
	Bucket   = adminapi.Progress
	Phase    = adminapi.ProgressPhase
	Count    = adminapi.ProgressCount
	Leftover = adminapi.Leftover
	Choices  = adminapi.Choices
)

// The phases of a Bucket, and the longest time between its saves.
const (
	Copying   = adminapi.PhaseCopying
	Comparing = adminapi.PhaseComparing
	Following = adminapi.PhaseFollowing
	Stopped   = adminapi.PhaseStopped
	Finished  = adminapi.PhaseFinished
	Heartbeat = adminapi.ProgressHeartbeat
)
