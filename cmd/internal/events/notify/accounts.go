package notify

import (
	"context"
	"fmt"
	"slices"

	"catena/cmd/internal/events/target"
	"catena/s3api/iam"
)

// maySend reports whether the buckets of an owner may send events to a target. A bucket whose account is gone counts as one of the
// first account.
func (s *Service) maySend(owner string, t target.Target) bool {
	account := s.firstAccount
	if s.cfg.Directory != nil {
		if a, ok := s.cfg.Directory.Account(owner); ok {
			account = a.ID
		}
	}
	return slices.Contains(t.Accounts, account) || slices.Contains(t.Accounts, target.AllAccounts)
}

func (s *Service) accounts(ctx context.Context) ([]iam.Account, error) {
	if s.cfg.Directory == nil {
		return []iam.Account{{ID: s.firstAccount}}, nil
	}
	return s.cfg.Directory.Accounts(ctx)
}

// resolveAccounts returns the ids of accounts that are given by name or id. A target stores ids, because a later account may reuse a
// name.
func (s *Service) resolveAccounts(ctx context.Context, given []string) (ids []string, _ error) {
	if len(given) == 0 {
		return []string{s.firstAccount}, nil
	}
	if slices.Contains(given, target.AllAccounts) {
		return []string{target.AllAccounts}, nil
	}
	all, err := s.accounts(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range given {
		i := slices.IndexFunc(all, func(a iam.Account) bool { return a.ID == name || a.Name == name })
		if i < 0 {
			return nil, &target.InvalidError{Reason: fmt.Sprintf("the account %.70q does not exist", name)}
		}
		ids = append(ids, all[i].ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// nameAccounts fills AccountNames. An account whose name cannot be read is shown by its id.
func (s *Service) nameAccounts(ctx context.Context, infos ...*Info) {
	if len(infos) == 0 {
		return
	}
	all, _ := s.accounts(ctx)
	for _, info := range infos {
		info.AccountNames = slices.Clone(info.Accounts)
		for _, a := range all {
			if i := slices.Index(info.Accounts, a.ID); i >= 0 && a.Name != "" {
				info.AccountNames[i] = a.Name
			}
		}
	}
}
