package carry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/copying/accounts"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/minio/sealed"
	"catena/s3api/iam"
)

// movesAccounts reports whether both sides are Catenas that show all their accounts to the keys.
func (c *Carrier) movesAccounts() bool {
	return c.cfg.Source.ExportsAccounts() && c.cfg.Target.ExportsAccounts()
}

// carryAccounts plans again after a conflict, or after a write with an unknown outcome.
func (r *serverRun) carryAccounts(ctx context.Context, finished time.Time) error {
	isTemporary := func(err error) bool { return errors.Is(err, imports.ErrRetry) }
	return retry.Do(ctx, r.cfg.Source.RetryFor, isTemporary, func() error {
		cfg, err := r.readAccounts(ctx)
		if err != nil {
			return err
		}
		cfg.Finished = finished
		plan := accounts.Adopt(cfg)
		r.Result = Result{Changes: r.Changes, Leftovers: plan.Leftovers}
		if len(plan.Clashes) > 0 && r.mode == Apply {
			return fmt.Errorf("the source's policies would give rights to other identities here with the same names; remove or rename them here: %s",
				strings.Join(plan.Clashes, ", "))
		}
		r.adviseOnAccounts(cfg)
		if err := r.checkRemovals(ctx, &plan.Tally); err != nil {
			return err
		}
		return r.applySteps(ctx, plan.Steps)
	})
}

func (r *serverRun) readAccounts(ctx context.Context) (cfg accounts.Config, err error) {
	cfg = accounts.Config{Source: r.cfg.SourceName, RootKey: r.cfg.Target.Access, HasBuckets: map[string]bool{}}
	// This side is read first. A change of another command is then either a conflict, or not newer than the source's state.
	cfg.Here, err = r.cfg.Target.Identities(ctx)
	if err != nil {
		return cfg, fmt.Errorf("read the accounts here: %w", err)
	}
	cfg.There, err = r.cfg.Source.Identities(ctx)
	if err != nil {
		return cfg, fmt.Errorf("read the source's accounts: %w", err)
	}
	buckets, err := r.cfg.Target.Buckets(ctx)
	if err != nil {
		return cfg, err
	}
	for _, name := range buckets {
		owner, err := r.cfg.Target.Owner(ctx, name)
		if err != nil {
			return cfg, err
		}
		cfg.HasBuckets[owner.Canonical] = true
	}
	return cfg, nil
}

func (r *serverRun) applySteps(ctx context.Context, steps []accounts.Step) error {
	var changes []protocol.Change
	for _, s := range steps {
		changes = append(changes, s.Change)
	}
	for batch := range accounts.Batches(changes) {
		if r.mode == Apply {
			if err := r.cfg.Importer.ChangeIdentities(ctx, batch); err != nil {
				return fmt.Errorf("import the identities, beginning with %q: %w", steps[0].Text, err)
			}
		}
		for _, s := range steps[:len(batch)] {
			r.Changes = append(r.Changes, s.Text)
			for _, text := range s.Revocations {
				r.announce(text)
			}
		}
		steps = steps[len(batch):]
	}
	return nil
}

func (r *serverRun) adviseOnAccounts(cfg accounts.Config) {
	count := 0
	for _, e := range cfg.There.Entities {
		if e.Kind == iam.KindAccount {
			count++
		}
		for _, v := range e.Entity.Versions {
			r.noteProxiesOnce(v.Document)
		}
		for _, text := range e.Entity.Inline {
			r.noteProxiesOnce(text)
		}
	}
	r.Checked = append(r.Checked, "the buckets, users, keys and policies of the source's "+phrase.CountOf(count, "account"))
	if r.cfg.Source.Keys() != r.cfg.Target.Keys() {
		r.note("The admin credentials differ. Clients that use those of the source need this Catena to start with the same ones.")
	}
	if cfg.There.First != cfg.Here.First {
		r.note("The first account has the id %s here, instead of %s. Policies are rewritten. Clients that name the id, as in the ARN of a role "+
			"or KMS key, need the new one. Other accounts keep their ids.", iam.AccountID(cfg.Here.First), iam.AccountID(cfg.There.First))
	}
}

func (r *serverRun) noteProxiesOnce(policy string) {
	r.noteProxies("A policy of a user or role", policy)
	r.Notes = slices.Compact(r.Notes)
}

// listUnmoved names what stays at a Catena that does not export its accounts to these keys.
func (r *serverRun) listUnmoved(ctx context.Context) error {
	const remedy = "update both servers to this release, and migrate with the admin credentials with which the source was started"
	r.note("The source's keys, groups, roles and policies do not move. To move them, " + remedy + ".")
	ownsAll, err := r.ownsAllBuckets(ctx)
	if err != nil {
		return err
	}
	if ownsAll {
		r.Checked = append(r.Checked, "the source's own count of buckets in all accounts")
		r.Unknown = append(r.Unknown, "whether the source has accounts without buckets")
	} else {
		r.addLeftover("server setting", "other accounts", "their buckets cannot be seen, and would stay behind; "+remedy)
	}
	return r.read(ctx, "list-users", "users", func(body []byte) error {
		var all map[string]struct{}
		text, err := sealed.Open(r.cfg.Source.Keys().Secret, body)
		if err == nil {
			err = json.Unmarshal(text, &all)
		}
		if err != nil {
			return err
		}
		here, err := iamclient.Connect(r.cfg.Admin, "").List(ctx, iamclient.User)
		for _, e := range here {
			delete(all, e.Name)
		}
		for _, name := range slices.Sorted(maps.Keys(all)) {
			r.addLeftover("user", name, "the source does not hand out its keys; create it here, or "+remedy)
		}
		return err
	})
}

// ownsAllBuckets reports whether the keys list as many buckets as the source counts in all its accounts.
func (r *serverRun) ownsAllBuckets(ctx context.Context) (bool, error) {
	res, err := r.sourceAPI.do(ctx, adminRequest("info", nil))
	if err != nil {
		return false, fmt.Errorf("read the source's count of buckets: %w", err)
	}
	var info struct{ Buckets *struct{ Count int } }
	if !res.isOK() || json.Unmarshal(res.body, &info) != nil || info.Buckets == nil {
		return false, nil
	}
	names, err := r.cfg.Source.Buckets(ctx)
	return err == nil && len(names) == info.Buckets.Count, nil // the engine reports a failed listing
}

// checkOwner refuses to fill a copy from a bucket that another account has created under the same name.
func (r *bucketRun) checkOwner(ctx context.Context) error {
	if r.mode != Apply || !r.movesAccounts() {
		return nil
	}
	there, err := r.cfg.Source.Owner(ctx, r.bucket)
	if err != nil {
		return err
	}
	here, err := r.cfg.Target.Owner(ctx, r.bucket)
	if err != nil {
		return err
	}
	if there.Canonical != here.Canonical && there.Canonical != r.cfg.Target.FirstAccount() {
		return errors.New("at the source it now belongs to another account than its copy; `catena migrate abandon` deletes the copy")
	}
	return nil
}

// mapping requires movesAccounts.
func (c *Carrier) mapping() accounts.Mapping {
	return accounts.Mapping{From: c.cfg.Source.FirstAccount(), To: c.cfg.Target.FirstAccount()}
}
