package people

import (
	"cmp"
	"context"
	"crypto/x509"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/people/ldapdir"
	"catena/cmd/internal/people/openid"
	"catena/s3api/guess"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
)

// Config configures a Service. All fields are required.
type Config struct {
	Directory *iam.Directory
	// LDAP has no URLs if there is no directory. Its CheckInterval applies to all providers.
	LDAP   ldapdir.Client
	OpenID []config.ConsoleOIDC
	// OpenIDCAs returns the CAs that replace the host's for a provider, or nil.
	OpenIDCAs func(config.ConsoleOIDC) *x509.CertPool
	// Lapse is how long a sign-in through OpenID keeps a person's keys working.
	Lapse time.Duration
	// StandardPolicy returns the path and the document of a managed policy that is created when a provider first names it, or "".
	StandardPolicy func(name string) (path, document string)
	Log            *slog.Logger
}

// Service implements query.Providers. It is safe for concurrent use.
type Service struct {
	cfg    Config
	openID []*openid.Client

	guesses     guess.Limiter
	connections *semaphore.Weighted

	mu sync.Mutex
	// problems has what the last check of each provider has found, by its name.
	problems map[string][]string
	// review is the result of reviewRecords.
	review adminapi.People
}

var _ query.Providers = (*Service)(nil)

// New returns a service. It needs Run.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, connections: semaphore.NewWeighted(maxConnections), problems: map[string][]string{}}
	for _, settings := range cfg.OpenID {
		s.openID = append(s.openID, openid.New(settings, cfg.OpenIDCAs(settings), cfg.Log))
	}
	return s
}

// HasLDAP reports whether a directory is configured.
func (s *Service) HasLDAP() bool { return len(s.cfg.LDAP.URLs) > 0 }

// HasOpenID implements query.Providers.
func (s *Service) HasOpenID() bool { return len(s.openID) > 0 }

// OpenID returns the clients of all OpenID providers.
func (s *Service) OpenID() []*openid.Client { return s.openID }

// store stores a confirmation, and returns the id of the person's user. It refuses somebody without rights, and creates no user for
// them. lacksClaim, which may be nil, reports whether the confirmation is silent about rights that a known person has.
func (s *Service) store(ctx context.Context, p iam.Person, lacksClaim func(*iam.Snapshot, *iam.Person) bool) (id string, err error) {
	var refusal error // it does not undo the transaction
	err = s.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) (err error) {
		if err := tx.CheckPeople(); err != nil {
			return err
		}
		user, readOnly := tx.FindPerson(&p), tx.Site().CheckWrite()
		if user != nil && lacksClaim != nil && lacksClaim(tx.Snapshot, user.Person) {
			refusal = errLacksClaim
			if readOnly != nil || user.Person.IsDoubtful || p.Confirmed.Before(user.Person.Confirmed) {
				return nil
			}
			return tx.ChangePerson(user.ID, func(p *iam.Person) { p.IsDoubtful = true })
		}
		if readOnly == nil {
			if err := s.addStandardPolicies(tx, p.Policies); err != nil {
				return err
			}
		}
		refusal = checkRights(tx.Snapshot, &p)
		switch {
		case user == nil && (refusal != nil || readOnly != nil):
			return cmp.Or(refusal, readOnly)
		case readOnly == nil:
			user, err = tx.Confirm(p)
		}
		if err == nil {
			id = user.ID
		}
		return err
	})
	return id, cmp.Or(err, refusal)
}

// checkRights tells a person who has proven who they are, but has no rights, what an administrator needs to know.
func checkRights(snapshot *iam.Snapshot, p *iam.Person) error {
	if snapshot.HasRights(p) {
		return nil
	}
	groups := cmp.Or(strings.Join(p.ProviderGroups(), "; "), "none")
	return iam.Errorf(iam.InvalidParameterValue, "No policy applies to %.200s. An administrator can give rights to one of their groups, which are: %.2000s", p.Name, groups)
}

func (s *Service) addStandardPolicies(tx *iam.Tx, names []string) error {
	for _, name := range names {
		if tx.ByName(iam.KindPolicy, tx.PeopleAccount(), name) != nil {
			continue
		}
		path, document := s.cfg.StandardPolicy(name)
		if document == "" {
			continue
		}
		e := iam.NewEntity(iam.KindPolicy, tx.PeopleAccount(), path, name, time.Now())
		e.Versions, e.DefaultVersion, e.LastVersion = []iam.Version{{Number: 1, Document: document, Created: e.Created}}, 1, 1
		if err := tx.Put(e); err != nil {
			return err
		}
	}
	return nil
}

// Adopt implements query.Providers. A person from LDAP needs only a DN, which the next check confirms. One from OpenID needs Issuer,
// Subject and the client's id in the claim aud or client_id. Their keys lapse as if they had signed in now.
func (s *Service) Adopt(p *iam.Person) error {
	p.Confirmed, p.Lapses, p.Left, p.IsDoubtful, p.Epoch, p.Used = time.Time{}, time.Time{}, time.Time{}, false, 0, nil
	if p.Issuer == "" {
		return s.adoptFromLDAP(p)
	}
	clients := slices.Concat(p.Claims["aud"], p.Claims["client_id"])
	for _, c := range s.openID {
		if c.KnownIssuer() != p.Issuer || !slices.Contains(clients, c.ClientID) || p.Subject == "" {
			continue
		}
		p.Provider, p.DN, p.Name, p.Lapses = c.Provider, "", cmp.Or(p.Name, p.Subject), time.Now().Add(s.cfg.Lapse).UTC().Truncate(time.Second)
		if c.PolicyClaim == "" {
			p.Policies = c.Policies
		}
		return nil
	}
	return iam.Errorf(iam.InvalidInput, "This server has reached no OpenID provider with the issuer %.200q and the client %.200q. Set it up first.", p.Issuer, clients)
}

func (s *Service) adoptFromLDAP(p *iam.Person) (err error) {
	if !s.HasLDAP() {
		return iam.Errorf(iam.InvalidInput, "This server has no LDAP directory, which would end the access of those who leave. Set it up first.")
	}
	p.Provider, p.Subject, p.Policies, p.Claims = iam.LDAP, "", nil, nil
	dns := append([]string{p.DN}, p.Groups...)
	for i, dn := range dns {
		if dns[i], err = iam.NormalizeDN(dn); err != nil {
			return iam.Errorf(iam.InvalidInput, "%.200q is not a DN: %v.", dn, err)
		}
	}
	p.DN, p.Groups = dns[0], slices.Sorted(slices.Values(dns[1:]))
	p.Name = cmp.Or(p.Name, ldapdir.FirstValue(p.DN))
	return nil
}
