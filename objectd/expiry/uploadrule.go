package expiry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"catena/chain/tablet"
)

// ruleRecord is the name of the UploadRule among the records under tablet.IdentitiesKey. Earlier releases keep it, and never read it.
const ruleRecord = "cluster/upload-expiry"

const ruleFormat = 1

// UploadRule is the cluster's rule for the uploads of all buckets. The zero value aborts none.
type UploadRule struct {
	// IdleMs is the time without activity after which an upload is aborted, or 0 for never.
	IdleMs int64 `json:"idle_ms"`
	// SetBy is the id of the node whose setting this is. It is empty for a default.
	SetBy string `json:"set_by,omitempty"`
}

// Idle returns IdleMs as a duration.
func (r UploadRule) Idle() time.Duration { return time.Duration(r.IdleMs) * time.Millisecond }

type storedRule struct {
	Format int `json:"format"`
	UploadRule
}

// Rule returns the cluster's rule. It needs chain.FeatureVersions.
func (u Uploads) Rule(ctx context.Context) (UploadRule, error) {
	rule, _, err := u.readRule(ctx)
	return rule, err
}

// readRule also returns the value of the record, which is nil if there is none.
func (u Uploads) readRule(ctx context.Context) (UploadRule, []byte, error) {
	res, err := u.query(ctx, tablet.Query{Key: tablet.IdentitiesKey, Ask: tablet.AskSetting{Name: ruleRecord}})
	if err != nil || res.Setting == nil {
		return UploadRule{}, nil, err
	}
	var stored storedRule
	err = json.Unmarshal(res.Setting.Value, &stored)
	if err != nil || stored.Format != ruleFormat || stored.IdleMs < 0 || stored.Idle().Milliseconds() != stored.IdleMs {
		return UploadRule{}, nil, errors.New("the record " + ruleRecord + " is damaged, or from a later release")
	}
	return stored.UploadRule, res.Setting.Value, nil
}

// UpdateRule replaces the rule by the result of change, and returns that. It writes nothing if they are equal, and fails if
// another node has changed the rule meanwhile. It needs chain.FeatureAccounts.
func (u Uploads) UpdateRule(ctx context.Context, change func(UploadRule) UploadRule) (UploadRule, error) {
	old, oldValue, err := u.readRule(ctx)
	if err != nil {
		return UploadRule{}, err
	}
	rule := change(old)
	if rule == old {
		return rule, nil
	}
	value, err := json.Marshal(storedRule{Format: ruleFormat, UploadRule: rule})
	if err != nil {
		return UploadRule{}, err
	}
	// Aborts make room, so a full disk must accept the rule.
	a, err := u.command(ctx, tablet.Command{Key: tablet.IdentitiesKey, Action: &tablet.SetIdentities{
		Expect: tablet.NamedValue{Name: ruleRecord, Value: oldValue}, Changes: []tablet.NamedValue{{Name: ruleRecord, Value: value}}, UseReserve: true,
	}})
	if err == nil && a.Status != tablet.StatusOK {
		err = fmt.Errorf("tablet returned %s for the record %s", a.Status, ruleRecord)
	}
	return rule, err
}
