package people

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/people/ldapdir"
	"catena/cmd/internal/people/openid"
	"catena/s3api/iam"
)

// trial collects the steps of a sign-in at one provider, for an operator.
type trial struct{ adminapi.SignInTest }

// step records an outcome, and reports whether the sign-in would go on.
func (t *trial) step(name string, err error, lines ...string) bool {
	step := adminapi.SignInStep{Name: name, Result: adminapi.StepOK, Lines: lines}
	if err != nil {
		step.Result, step.Lines = adminapi.StepFailed, []string{err.Error()}
	}
	t.Steps = append(t.Steps, step)
	return err == nil
}

func (t *trial) skip(name, reason string) {
	t.Steps = append(t.Steps, adminapi.SignInStep{Name: name, Result: adminapi.StepSkipped, Lines: []string{reason}})
}

// Test tries a sign-in at each provider. It stores nothing, and reveals what a sign-in hides.
func (s *Service) Test(ctx context.Context, in adminapi.SignInTestRequest) (out adminapi.SignInTestResponse, err error) {
	snapshot, err := s.cfg.Directory.Latest(ctx)
	if err != nil {
		return out, err
	}
	add := func(provider string, find func(*trial) *iam.Person) {
		t := &trial{adminapi.SignInTest{Provider: provider}}
		if p := find(t); p != nil {
			s.testRights(t, snapshot, p)
		}
		out.Providers = append(out.Providers, t.SignInTest)
	}
	if s.HasLDAP() {
		add(iam.LDAP, func(t *trial) *iam.Person { return s.testLDAP(ctx, t, in) })
	}
	for _, client := range s.openID {
		add(client.Provider, func(t *trial) *iam.Person { return s.testOpenID(ctx, t, client, snapshot, in) })
	}
	return out, nil
}

// testLDAP returns nil after a failure.
func (s *Service) testLDAP(ctx context.Context, t *trial, in adminapi.SignInTestRequest) *iam.Person {
	conn, err := s.cfg.LDAP.Open(ctx)
	switch {
	case errors.Is(err, ldapdir.ErrBind):
		t.step("connect", nil)
		t.step("bind for searches", err)
		return nil
	case err != nil:
		t.step("connect", err)
		return nil
	}
	defer conn.Close()
	t.step("connect", nil, conn.Server)
	t.step("bind for searches", nil, fmt.Sprintf("as %q", s.cfg.LDAP.BindDN))
	bases, filter := s.cfg.LDAP.Users()
	if !t.step("search for people", conn.CheckHasPeople(), filter, "below "+strings.Join(bases, "; ")) {
		return nil
	}
	e, err := conn.FindByName(in.Name)
	id := e.Subject
	if id == "" {
		id = "the directory shows no entryUUID or objectGUID, so somebody who gets this DN later also gets the keys"
	}
	if !t.step("find the person", err, e.DN, id) {
		return nil
	}
	if in.Password == "" {
		t.skip("check the password", "none was given")
	} else if !t.step("check the password", conn.CheckPassword(e, in.Password)) {
		return nil
	}
	p, err := s.readPerson(ctx, conn, e, in.Name, time.Now())
	bases, filter = s.cfg.LDAP.Groups()
	if !t.step("search for groups", err, groupLines(&p, fmt.Sprintf("none, with %s below %q", filter, strings.Join(bases, "; ")))...) {
		return nil
	}
	return &p
}

func groupLines(p *iam.Person, none string) []string {
	if len(p.Groups) == 0 {
		return []string{none}
	}
	return p.ProviderGroups()
}

// testOpenID returns nil after a failure, or if there is nothing to go on with.
func (s *Service) testOpenID(ctx context.Context, t *trial, client *openid.Client, snapshot *iam.Snapshot, in adminapi.SignInTestRequest) *iam.Person {
	issuer, err := client.Check(ctx)
	if !t.step("read the provider's document and keys", err, client.DiscoveryURL, "issuer "+issuer) {
		return nil
	}
	var p *iam.Person
	if in.Token != "" {
		p = s.testToken(ctx, t, client, in.Token)
	} else {
		p = testRecord(t, client, snapshot, in.Name)
	}
	if p == nil {
		return nil
	}
	t.step("read the groups", nil, groupLines(p, "none in the claim "+client.GroupsClaim)...)
	if len(p.Policies) > 0 || client.PolicyClaim != "" {
		t.step("read the policies", nil, fmt.Sprintf("%q", p.Policies))
	}
	return p
}

func (s *Service) testToken(ctx context.Context, t *trial, client *openid.Client, raw string) *iam.Person {
	token, err := client.Verify(ctx, raw, "", nil)
	claims := strings.Join(slices.Sorted(maps.Keys(token.Claims)), ", ")
	if !t.step("verify the token", err, "it is for "+token.Name(), "with the claims "+claims) {
		return nil
	}
	return new(client.Person(token, s.cfg.Lapse))
}

// testRecord stands in for a token, which only the person can get.
func testRecord(t *trial, client *openid.Client, snapshot *iam.Snapshot, name string) *iam.Person {
	for _, user := range snapshot.People() {
		if p := user.Person; p.Provider == client.Provider && (p.Name == name || user.Name == name) {
			t.skip("verify the token", "none was given, so this is the sign-in of "+p.Confirmed.Format(time.RFC3339))
			return p
		}
	}
	t.step("verify the token", errors.New("none was given, and nobody with this name has signed in; the console shows a refused person their groups"))
	return nil
}

func (s *Service) testRights(t *trial, snapshot *iam.Snapshot, p *iam.Person) {
	var lines []string
	for _, group := range snapshot.GroupsOf(p) {
		lines = append(lines, "group "+group.Name)
	}
	for _, name := range p.Policies {
		exists := slices.ContainsFunc(snapshot.AssignedPolicies(p), func(e *iam.Entity) bool { return e.Name == name })
		if _, standard := s.cfg.StandardPolicy(name); exists || standard != "" {
			lines = append(lines, "policy "+name)
		}
	}
	user := snapshot.FindPerson(p)
	if user != nil && len(user.Inline)+len(user.Attached)+len(user.Groups) > 0 {
		lines = append(lines, "those of the user "+user.Name)
	}
	err := snapshot.CheckPeople()
	switch {
	case err != nil:
	case user != nil && user.Disabled:
		err = fmt.Errorf("the user %s is disabled", user.Name)
	case len(lines) == 0:
		err = errors.New("no policy applies: give one of the groups rights with `catena group add NAME --provider-group GROUP --policy POLICY`")
	case user == nil:
		err = snapshot.Site().CheckWrite()
	}
	t.step("find the rights", err, lines...)
}
