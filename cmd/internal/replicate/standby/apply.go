package standby

import (
	"context"
	"errors"
	"fmt"

	"catena/chain"
	"catena/cmd/internal/copying/accounts"
	"catena/s3api/iam"
	"catena/s3api/kms"
)

// This file makes a standby agree with a catalog: the source's identities, named keys, buckets and targets. The source has its
// latest catalog applied, and a promotion to an earlier time applies the catalog of that time.
//
// Each change is conditional on the writer that the directory or the bucket names. A promotion replaces that writer, which fences
// the source and each earlier attempt at a promotion.

// errFenced means that a promotion, or a newer attempt at one, has taken over.
var errFenced = errors.New("a promotion has taken over")

// applier makes a standby agree with a catalog, for its source or for a promotion.
type applier struct {
	*Service
	in *inbound
	// rewound has the buckets that a promotion has restored to an earlier time. It is nil otherwise.
	rewound  map[chain.BucketID]bucketNeeds
	problems problems
}

// bucketNeeds has the settings that a bucket must keep because of its versions, whatever the catalog says.
type bucketNeeds struct{ needsVersioning, needsLock bool }

// directoryWriter returns who may change the identities of a standby: the latest attempt at a promotion, or else the source. It is
// stored in iam.Site.Writer.
func directoryWriter(in *inbound) string {
	if in.Attempt != 0 {
		return fmt.Sprint("promotion ", in.Attempt)
	}
	return in.Pairing
}

// apply applies a catalog. It records the items that the standby refuses as problems, and goes on with the others.
func (a *applier) apply(ctx context.Context, c catalog) error {
	want := c.decode(&a.problems)
	if err := a.applyIdentities(ctx, want.entities); err != nil {
		return err
	}
	if err := a.applyKeys(ctx, want.keys); err != nil {
		return err
	}
	if err := a.applyBuckets(ctx, want.buckets); err != nil {
		return err
	}
	return a.applyTargets(ctx, want.targets)
}

// recordIfPermanent returns the error of an item if it should end the work, because it is temporary or the applier is fenced. It
// records any other error as a problem.
func (a *applier) recordIfPermanent(item string, err error) error {
	if err == nil || IsTemporary(err) || errors.Is(err, errFenced) {
		return err
	}
	a.problems.add("%s: %v", item, err)
	return nil
}

// mapping renames the source's account that becomes the first account here. It changes nothing if there is none.
func (a *applier) mapping() accounts.Mapping {
	if a.in.FirstAccountFrom == "" {
		return accounts.Mapping{From: a.cfg.FirstAccount, To: a.cfg.FirstAccount}
	}
	return accounts.Mapping{From: a.in.FirstAccountFrom, To: a.cfg.FirstAccount}
}

// followsSource reports whether the source decides about the identities, keys and quotas of an account. That holds for all accounts
// but the standby's own first one, which operates the site.
func (a *applier) followsSource(account string) bool {
	return a.in.FirstAccountFrom != "" || account != iam.AccountID(a.cfg.FirstAccount)
}

// update is like Directory.Update, but commits nothing once the applier has been fenced.
func (a *applier) update(ctx context.Context, f func(*iam.Tx) error) error {
	if err := a.requireRoom(ctx); err != nil {
		return err
	}
	return a.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) error {
		if tx.Site().Writer != directoryWriter(a.in) {
			return errFenced
		}
		return f(tx)
	})
}

// checkMayChange returns errFenced if a promotion has taken over. For the source, it also fails if the site is full. It precedes the
// changes that cannot check either as they commit.
func (a *applier) checkMayChange(ctx context.Context) error {
	return a.update(ctx, func(*iam.Tx) error { return nil })
}

// isPromotion reports whether the applier works for a promotion, and not for the source.
func (a *applier) isPromotion() bool { return a.in.Attempt != 0 }

// requireRoom fails if the site is full. It precedes the changes that may use the space that is reserved for operators, so that a
// source cannot use up what a promotion needs.
func (a *applier) requireRoom(ctx context.Context) error {
	if a.isPromotion() {
		return nil
	}
	return roomRecord.write(ctx, a.sourceRecords, new(now()))
}

// applyKeys creates, disables and enables named keys. No key is ever deleted.
func (a *applier) applyKeys(ctx context.Context, want []namedKey) error {
	all, err := a.cfg.Keyring.List(ctx)
	if err != nil {
		return err
	}
	isDisabled := map[kms.Key]bool{}
	for _, k := range all {
		isDisabled[k.Key] = k.Disabled
	}
	isWanted := map[kms.Key]bool{}
	for _, k := range want {
		k.Account = a.mapping().ID(k.Account)
		isWanted[k.Key] = true
		disabled, exists := isDisabled[k.Key]
		if !a.followsSource(k.Account) || exists && disabled == k.IsDisabled {
			continue
		}
		if err := a.recordIfPermanent("KMS key "+k.Name, a.applyKey(ctx, k, exists)); err != nil {
			return err
		}
	}
	if a.rewound == nil {
		return nil
	}
	// The catalog of an earlier time may lack a key that its versions already use.
	for key, disabled := range isDisabled {
		if !disabled || isWanted[key] || !a.followsSource(key.Account) {
			continue
		}
		if err := a.recordIfPermanent("KMS key "+key.Name, a.applyKey(ctx, namedKey{Key: key}, true)); err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) applyKey(ctx context.Context, k namedKey, exists bool) error {
	if err := a.checkMayChange(ctx); err != nil {
		return err
	}
	if !exists {
		_, err := a.cfg.Keyring.Create(ctx, k.Key)
		if err != nil && !errors.Is(err, kms.ErrExists) {
			return err
		}
	}
	if !exists && !k.IsDisabled {
		return nil
	}
	_, err := a.cfg.Keyring.SetDisabled(ctx, k.Key, k.IsDisabled)
	return err
}
