package people

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"catena/cmd/internal/people/ldapdir"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/stage"
)

const (
	// maxConnections limits what sign-ins, which need no key, can ask of the directory at once. It is below the guesses that
	// an address has for a name, because attempts count until they have succeeded. So parallel jobs of one person wait, and do not fail.
	maxConnections = 4
	// refusalTime is how long a wrong name or password takes. The directory answers sooner for the first than for the second.
	refusalTime = time.Second
)

var (
	// ErrWrongPassword is the answer to an unknown name too.
	ErrWrongPassword = iam.Errorf(iam.InvalidParameterValue, "The name or the password is wrong.")

	errNoLDAP         = iam.Errorf(iam.InvalidParameterValue, "This server has no LDAP directory.")
	errTooManyGuesses = iam.Errorf(iam.Throttling, "Too many sign-ins have failed. Try again in a minute.")
	// errDirectory omits the cause, which would tell a stranger about the servers' network.
	errDirectory = iam.Errorf(iam.IDPCommunicationError, "The directory cannot be asked at the moment. Access keys still work. "+
		"An operator can find the cause with `catena sign-in test`.")
	errGroups = iam.Errorf(iam.IDPCommunicationError, "The password is right, but the directory has not confirmed this person's groups. "+
		"An operator can find the cause with `catena sign-in test`.")
)

// SignInByPassword implements query.Providers.
func (s *Service) SignInByPassword(ctx context.Context, from netip.Addr, name, password string) (query.SignIn, error) {
	if !s.HasLDAP() {
		return query.SignIn{}, errNoLDAP
	}
	var refuseAt time.Time
	var p iam.Person
	err := s.inTurn(ctx, func() (err error) {
		refund, ok := s.guesses.Take(from, foldName(name))
		if !ok {
			return errTooManyGuesses
		}
		refuseAt = time.Now().Add(refusalTime)
		p, err = s.checkPassword(ctx, name, password)
		if !isRefusal(err) && ctx.Err() == nil { // otherwise a client could try passwords for free by leaving early
			refund()
		}
		return err
	})
	in := query.SignIn{Name: p.Name}
	switch {
	case err == nil:
		in.User, err = s.store(ctx, p, nil)
		return in, err
	case isRefusal(err):
		_ = stage.Sleep(ctx, time.Until(refuseAt)) // the answer is the same if the client has gone
		return in, ErrWrongPassword
	case errors.Is(err, errTooManyGuesses):
		return in, err
	}
	s.cfg.Log.Warn("cannot ask the directory for a sign-in", "err", err)
	if p.DN != "" {
		return in, errGroups
	}
	return in, errDirectory
}

func isRefusal(err error) bool {
	return errors.Is(err, ldapdir.ErrNoSuchPerson) || errors.Is(err, ldapdir.ErrWrongPassword) || errors.Is(err, ldapdir.ErrAmbiguous)
}

// foldName returns the same text for the spellings that a directory takes for one name.
func foldName(name string) string {
	return strings.Join(strings.Fields(strings.ToLower(norm.NFKC.String(name))), " ")
}

// checkPassword returns the person with a name and a password. After an error, the result has the Name if the directory has found it,
// and the DN if the password was right.
func (s *Service) checkPassword(ctx context.Context, name, password string) (iam.Person, error) {
	conn, err := s.cfg.LDAP.Open(ctx)
	if err != nil {
		return iam.Person{}, err
	}
	defer conn.Close()
	asked := time.Now()
	e, err := conn.FindByName(name)
	if err != nil {
		return iam.Person{}, err
	}
	if err := conn.CheckPassword(e, password); err != nil {
		return iam.Person{Name: e.Name}, err
	}
	return s.readPerson(ctx, conn, e, name, asked)
}

// inTurn calls f once a client's request may connect to the directory.
func (s *Service) inTurn(ctx context.Context, f func() error) error {
	defer stage.BeginWait(ctx)()
	if err := s.connections.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.connections.Release(1)
	return f()
}

// withDirectory calls f with a connection for a client's request.
func (s *Service) withDirectory(ctx context.Context, f func(*ldapdir.Conn) error) error {
	return s.inTurn(ctx, func() error {
		conn, err := s.cfg.LDAP.Open(ctx)
		if err != nil {
			return err
		}
		defer conn.Close()
		return f(conn)
	})
}

// groupsInUse returns a person's groups if any of them gives rights here. Otherwise their loss takes nothing away.
func groupsInUse(snapshot *iam.Snapshot, user *iam.Entity) []string {
	if user == nil || len(snapshot.GroupsOf(user.Person)) == 0 {
		return nil
	}
	return user.Person.Groups
}

// readPerson adds the groups to an entry that was asked for at the given time.
//
// Policies put the name into paths, where case matters. So it is in lower case, as most people type it, unless this person has
// typed the directory's own spelling. iam.Tx.Confirm keeps the first spelling.
func (s *Service) readPerson(ctx context.Context, conn *ldapdir.Conn, e ldapdir.Entry, typed string, asked time.Time) (iam.Person, error) {
	p := iam.Person{Provider: iam.LDAP, Subject: e.Subject, Name: e.Name, DN: e.DN, Confirmed: asked.UTC()}
	if typed != e.Name {
		p.Name = strings.ToLower(e.Name)
	}
	snapshot, err := s.cfg.Directory.Current(ctx)
	if err != nil {
		return p, err
	}
	p.Groups, err = conn.Groups(e, groupsInUse(snapshot, snapshot.FindPerson(&p)))
	return p, err
}

// Enroll returns the user of the person with a login name or a DN, and creates it even without rights. The caller must be authorized.
// An operator can so attach policies and add keys before the first sign-in. It returns nil if the directory has no such person.
func (s *Service) Enroll(ctx context.Context, nameOrDN string) (user *iam.Entity, err error) {
	if !s.HasLDAP() {
		return nil, errNoLDAP
	}
	var p iam.Person
	err = s.withDirectory(ctx, func(conn *ldapdir.Conn) error {
		asked := time.Now()
		e, err := conn.FindByName(nameOrDN)
		if name := ldapdir.FirstValue(nameOrDN); errors.Is(err, ldapdir.ErrNoSuchPerson) && name != "" {
			e, err = conn.FindByDN(nameOrDN, name)
		}
		if err == nil {
			p, err = s.readPerson(ctx, conn, e, nameOrDN, asked)
		}
		return err
	})
	if errors.Is(err, ldapdir.ErrNoSuchPerson) {
		return nil, nil
	}
	if err != nil {
		return nil, iam.Errorf(iam.IDPCommunicationError, "The directory cannot be asked: %v.", err)
	}
	err = s.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) (err error) {
		if err := tx.Site().CheckWrite(); err != nil {
			return err
		}
		user, err = tx.Confirm(p)
		return err
	})
	return user, err
}

// HasGroup reports whether the directory has a group with this DN. The caller must be authorized.
func (s *Service) HasGroup(ctx context.Context, dn string) (exists bool, err error) {
	if !s.HasLDAP() {
		return false, errNoLDAP
	}
	err = s.withDirectory(ctx, func(conn *ldapdir.Conn) (err error) {
		exists, err = conn.HasGroup(dn)
		return err
	})
	if err != nil {
		return false, iam.Errorf(iam.IDPCommunicationError, "The directory cannot be asked: %v.", err)
	}
	return exists, nil
}
