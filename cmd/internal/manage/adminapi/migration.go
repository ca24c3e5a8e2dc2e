package adminapi

import "time"

// Migration is a bucket that is or was copied from another store.
type Migration struct {
	Bucket   string    `json:"bucket"`             // its name
	Source   string    `json:"source"`             // the URL that it is copied from
	State    string    `json:"state"`              // `migrating`, `finished` or `abandoned`. Only a finished bucket accepts writes
	Began    time.Time `json:"began"`              // when the first run began
	Finished time.Time `json:"finished,omitzero"`  // when the bucket was opened
	Progress *Progress `json:"progress,omitempty"` // the last report of `catena migrate`, as in `catena migrate status --json`
}
