package iam

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"regexp"
	"time"

	"catena/s3api/policy"
)

// Account has an id of 12 digits, a canonical id of 64 hex digits, and a unique name.
type Account struct{ ID, Canonical, Name string }

// An account's name begins with a letter, so it cannot be mistaken for an id.
var accountName = regexp.MustCompile(`^[A-Za-z][\w+=,.@-]{0,62}$`)

// AccountID derives an account's 12-digit id from its canonical id.
func AccountID(canonical string) string {
	sum := sha256.Sum256([]byte(canonical))
	// Without a leading zero, the id survives tools that read it as a number.
	return fmt.Sprint(1e11 + binary.BigEndian.Uint64(sum[:])%9e11)
}

func newAccount(canonical, name string, now time.Time) *Entity {
	id := AccountID(canonical)
	return &Entity{Kind: KindAccount, Account: id, ID: id, Canonical: canonical, Name: name, Created: now.UTC()}
}

func (e *Entity) asAccount() Account { return Account{ID: e.ID, Canonical: e.Canonical, Name: e.Name} }

// IsFirstAccount reports whether id is the account of Config.Root, which belongs to the operator.
func (s *Snapshot) IsFirstAccount(id string) bool { return id == s.dir.first.ID }

// IsFirstRoot reports whether p is the root of the first account.
func (d *Directory) IsFirstRoot(p *policy.Principal) bool { return p.Root && p.Account == d.first.ID }

// Account looks up an account by canonical id in the cached snapshot, even after the grace period. It ignores
// placeholders, so the first account's root controls their buckets.
func (d *Directory) Account(canonical string) (Account, bool) {
	if canonical == d.first.Canonical {
		return d.first.asAccount(), true
	}
	e := d.state.Load().snapshot.ByID(AccountID(canonical))
	if e == nil || e.placeholder || e.Canonical != canonical {
		return Account{}, false
	}
	return e.asAccount(), true
}

// Accounts returns the first account, followed by the others in order of name.
func (d *Directory) Accounts(ctx context.Context) ([]Account, error) {
	s, err := d.Latest(ctx)
	if err != nil {
		return nil, err
	}
	accounts := []Account{d.first.asAccount()}
	for _, e := range s.List(KindAccount, "", "") {
		if !s.IsFirstAccount(e.ID) {
			accounts = append(accounts, e.asAccount())
		}
	}
	return accounts, nil
}

// CreateAccount creates an account and returns the key of its root.
func (d *Directory) CreateAccount(ctx context.Context, name string) (Account, Key, error) {
	if !accountName.MatchString(name) {
		return Account{}, Key{}, Errorf(ValidationError, "An account name begins with a letter and has up to 63 letters, digits or characters of _+=,.@-")
	}
	var account *Entity
	var key Key
	err := d.Update(ctx, nil, func(tx *Tx) (err error) {
		for account == nil || tx.ByID(account.ID) != nil {
			var canonical [32]byte
			rand.Read(canonical[:])
			account = newAccount(hex.EncodeToString(canonical[:]), name, d.cfg.Now())
		}
		key, err = tx.CreateKey(account, account.Created)
		return err
	})
	if err != nil {
		return Account{}, Key{}, err
	}
	return account.asAccount(), key, nil
}

// DeleteAccount deletes an account and its root's keys. The account must have no other entities, unless it is a placeholder.
// The directory does not know whether it owns buckets.
func (d *Directory) DeleteAccount(ctx context.Context, id string) error {
	if err := d.deletePlaceholderContents(ctx, id); err != nil {
		return err
	}
	return d.Update(ctx, nil, func(tx *Tx) error {
		account := tx.ByID(id)
		switch {
		case account == nil || account.Kind != KindAccount:
			return Errorf(NoSuchEntity, "The account %s cannot be found.", id)
		case tx.IsFirstAccount(id):
			return Errorf(UnmodifiableEntity, "The first account cannot be deleted.")
		}
		if left := tx.contents(id); len(left) > 0 {
			return Errorf(DeleteConflict, "Cannot delete account %s, because it still has a %s.", account.Name, left[0].Kind)
		}
		return tx.Delete(account)
	})
}
