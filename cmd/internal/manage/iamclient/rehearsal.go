package iamclient

import (
	"context"
	"maps"
	"reflect"
	"strings"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/iam"
)

// Rehearsal is a Remote that records its writes instead of sending them. Its reads do not see those writes, except that
// a user or group that it has created exists and has nothing. Run asks the server which of the writes it would refuse.
type Rehearsal struct {
	Remote
	// Label names the writes that follow.
	Label string

	changes []adminapi.IAMChange
	labels  []string
	created map[Identity]bool
}

// Rehearse returns an empty rehearsal for the client's account.
func (r Remote) Rehearse() *Rehearsal {
	x := &Rehearsal{Remote: r, created: map[Identity]bool{}}
	x.Send = x.record
	x.DisableKeys = func(context.Context, string) (string, error) { return "", nil } // no limit applies to it
	return x
}

func (x *Rehearsal) record(ctx context.Context, action string, p params) (xml string, err error) {
	const empty = "<Response/>"
	id := Identity{User, p["UserName"]}
	if id.Name == "" {
		id = Identity{Group, p["GroupName"]}
	}
	if strings.HasPrefix(action, "Get") || strings.HasPrefix(action, "List") || p["DryRun"] == "true" {
		if x.created[id] {
			return empty, nil
		}
		xml, err = x.send(ctx, action, p)
		if HasCode(err, string(iam.LimitExceeded)) { // the preview of a write, which Run must report too
			x.add(adminapi.IAMChange{Action: action, Params: maps.Clone(p)})
		}
		return xml, err
	}
	if action == "CreateUser" || action == "CreateGroup" {
		x.created[id] = true
	}
	x.add(adminapi.IAMChange{Action: action, Params: maps.Clone(p)})
	return empty, nil
}

// SetQuota records the quota of a bucket.
func (x *Rehearsal) SetQuota(bucket string, limit int64) {
	x.add(adminapi.IAMChange{Bucket: bucket, Quota: limit})
}

func (x *Rehearsal) add(change adminapi.IAMChange) {
	x.changes = append(x.changes, change)
	x.labels = append(x.labels, x.Label)
}

// Equal reports whether two rehearsals have the same writes.
func (x *Rehearsal) Equal(y *Rehearsal) bool { return reflect.DeepEqual(x.changes, y.changes) }

// Refused is the first write with a label that the server would refuse. Reason is that of the adminapi.Refusal for the real write.
type Refused struct{ Label, Reason string }

// Run returns the refusals, and the number of writes that the server has not checked. It omits a write that only lacks the
// user, group or policy of another one.
func (x *Rehearsal) Run(ctx context.Context) (refused []Refused, unchecked int, err error) {
	if len(x.changes) == 0 {
		return nil, 0, nil
	}
	var out adminapi.RehearseResponse
	err = x.run(ctx, func(ctx context.Context, c adminapi.Client) (err error) {
		out, err = adminapi.Rehearse(ctx, c, adminapi.RehearseRequest{Account: x.account, Changes: x.changes})
		return err
	})
	if err != nil {
		return nil, 0, err
	}
	seen := map[string]bool{}
	for _, r := range out.Refused {
		label := x.labels[r.Index]
		if !seen[label] && r.Code != string(iam.NoSuchEntity) {
			refused = append(refused, Refused{Label: label, Reason: r.Code + ": " + r.Message})
			seen[label] = true
		}
	}
	return refused, len(x.changes) - out.Checked, nil
}
