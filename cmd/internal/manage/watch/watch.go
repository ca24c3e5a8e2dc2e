package watch

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/manage/bucketspec"
)

// Ping is the longest silence of a stream that works.
const Ping = 10 * time.Second

// Filter selects changes. An empty Bucket stands for all. When is like that of a bucketspec.EventRule.
type Filter struct {
	Bucket, Prefix, Suffix string
	When                   []string
}

// Target returns the path and the query of the request.
func (f Filter) Target() (string, error) {
	names, err := bucketspec.ParseEvents(f.When)
	if err != nil {
		return "", err
	}
	query := url.Values{"events": names, "prefix": {f.Prefix}, "suffix": {f.Suffix}, "ping": {strconv.Itoa(int(Ping.Seconds()))}}
	return "/" + url.PathEscape(f.Bucket) + "?" + strings.ReplaceAll(query.Encode(), "+", "%20"), nil
}

// Change is an event of the stream.
type Change struct {
	Time      time.Time `json:"time"`
	Event     string    `json:"event"`
	Bucket    string    `json:"bucket"`
	Key       string    `json:"key"`
	Size      int64     `json:"size,omitempty"`
	ETag      string    `json:"etag,omitempty"`
	VersionID string    `json:"version_id,omitempty"`
	Sequencer string    `json:"sequencer,omitempty"`
	User      string    `json:"user,omitempty"`
	SourceIP  string    `json:"source_ip,omitempty"`
}

// record is an event as the server sends it.
type record struct {
	EventTime         time.Time
	EventName         string
	UserIdentity      struct{ PrincipalID string }
	RequestParameters struct{ SourceIPAddress string }
	S3                struct {
		Bucket struct{ Name string }
		Object struct {
			Key, ETag, VersionID, Sequencer string
			Size                            int64
		}
	}
}

// ErrEnded means that a stream has ended or broken off. A new request may succeed.
var ErrEnded = errors.New("the stream of changes has ended")

// Read passes the changes of each line of a stream to handle. A ping has none. It returns the error of handle, or ErrEnded.
func Read(stream io.Reader, handle func([]Change) error) error {
	for lines := json.NewDecoder(stream); ; {
		var line struct{ Records []record }
		if err := lines.Decode(&line); err != nil {
			return fmt.Errorf("%w: %w", ErrEnded, err)
		}
		var changes []Change
		for _, r := range line.Records {
			o := r.S3.Object
			changes = append(changes, Change{
				Time: r.EventTime, Event: r.EventName, Bucket: r.S3.Bucket.Name, Key: o.Key, Size: o.Size, ETag: o.ETag, VersionID: o.VersionID,
				Sequencer: o.Sequencer, User: r.UserIdentity.PrincipalID, SourceIP: r.RequestParameters.SourceIPAddress,
			})
		}
		if err := handle(changes); err != nil {
			return err
		}
	}
}
