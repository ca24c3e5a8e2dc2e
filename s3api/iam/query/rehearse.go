package query

import (
	"context"

	"catena/s3api/iam"
)

// This file lets tools learn what the API would refuse, without a copy of its limits.

// Rehearse executes a call of IAM that writes, in a transaction from [iam.Snapshot.Rehearse]. It discards the output.
func (s *Service) Rehearse(ctx context.Context, tx *iam.Tx, call Call) error {
	name := call.Params.Get("Action")
	a := actions[name]
	if a.api != iamAPI || a.mode != writes {
		return iam.Errorf(iam.InvalidAction, "The action %.64q cannot be rehearsed.", name)
	}
	r := &request{Service: s, ctx: ctx, call: call, action: a, result: Result{Action: a.api.name + ":" + name}}
	if err := r.readParams(); err != nil {
		return err
	}
	return r.run(tx.Snapshot, tx)
}

// Field is the rule for a name or a key that a client chooses.
type Field struct{ rule rule }

// The fields of users, policies and keys.
var (
	UserName   = Field{scalarRules["UserName"]}
	PolicyName = Field{scalarRules["PolicyName"]}
	AccessKey  = Field{chosenKeyID}
	SecretKey  = Field{scalarRules["SecretAccessKey"]}
)

// Accepts reports whether the API accepts a value.
func (f Field) Accepts(value string) bool { return f.rule.check("", value) == nil }

// Length returns the least and the greatest number of characters.
func (f Field) Length() (least, most int) { return f.rule.min, f.rule.max }
