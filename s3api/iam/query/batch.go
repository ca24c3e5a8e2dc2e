package query

import (
	"context"
	"net/url"

	"catena/s3api/iam"
)

// Batch executes several IAM actions on one state of the directory. Each is validated and authorized like a call of its own, with
// the rights that the caller had when the batch began.
type Batch struct {
	// Snapshot includes the changes of the batch. What is read from it must not reach the caller unless an action has allowed that.
	*iam.Snapshot
	Caller *iam.Identity

	template request
	results  []Result
}

// View calls f with a batch that only reads. The call must have a Principal; its Params are ignored. The results are for the audit log.
// They describe the first action, each change and each failure.
func (s *Service) View(ctx context.Context, call Call, f func(*Batch) error) (results []Result, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	snapshot, err := s.dir.Latest(ctx)
	if err != nil {
		return nil, err
	}
	err = call.Turn.Do(ctx, func() (err error) {
		results, err = s.runBatch(ctx, call, attempt{snapshot: snapshot}, f)
		return err
	})
	return results, err
}

// Update is like View, but commits all changes of the batch unless f fails. After a conflict it calls f again.
func (s *Service) Update(ctx context.Context, call Call, f func(*Batch) error) (results []Result, err error) {
	caller, err := s.dir.Identify(ctx, call.Principal)
	if err != nil {
		return nil, err
	}
	if caller.Entity == nil {
		return nil, invalid("The request is not signed.")
	}
	err = s.dir.Update(ctx, caller, func(tx *iam.Tx) (err error) {
		results, err = s.runBatch(ctx, call, attempt{snapshot: tx.Snapshot, tx: tx}, f)
		return err
	})
	if err != nil {
		for i := range results {
			results[i].issuedKey = ""
		}
	}
	return results, err
}

func (s *Service) runBatch(ctx context.Context, call Call, a attempt, f func(*Batch) error) (_ []Result, err error) {
	if a.caller, err = a.snapshot.Identify(call.Principal); err != nil {
		return nil, err
	}
	b := &Batch{Snapshot: a.snapshot, Caller: a.caller, template: request{Service: s, ctx: ctx, call: call, attempt: a}}
	err = f(b)
	return b.results, err
}

// Do executes an action and discards its output. The parameters are pairs of name and value.
func (b *Batch) Do(name string, pairs ...string) error {
	r := b.template
	if r.action = actions[name]; r.action.api != iamAPI || r.action.mode == writes && r.tx == nil {
		return iam.Errorf(iam.InvalidAction, "The action %.64q is not supported in this batch.", name)
	}
	r.call.Params, r.keys = url.Values{}, map[string][]string{}
	for i := 0; i < len(pairs); i += 2 {
		r.call.Params.Add(pairs[i], pairs[i+1])
	}
	r.result = Result{Principal: b.Caller.Principal.ARN, Action: iamAPI.name + ":" + name}
	err := r.readParams()
	if err == nil {
		err = r.execute()
	}
	if r.result.issuedKey = r.issued; err != nil || r.action.mode == writes || len(b.results) == 0 {
		b.results = append(b.results, r.result)
	}
	return err
}
