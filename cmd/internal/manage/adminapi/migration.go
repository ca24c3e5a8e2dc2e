package adminapi

import "time"

// Migration is a bucket that is or was copied from another store.
type Migration struct {
	Bucket string `json:"bucket"`
	Source string `json:"source"`
	// State is "migrating", "finished" or "abandoned". Only a finished bucket accepts writes.
	State    string    `json:"state"`
	Began    time.Time `json:"began"`
	Finished time.Time `json:"finished,omitzero"`
	// Progress is nil until `catena migrate` has reported.
	Progress *Progress `json:"progress,omitempty"`
}
