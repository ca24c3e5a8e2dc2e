package access

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/console/oidc"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

// provider is the provider of single sign-on.
type provider struct {
	Issuer, ClientID, RedirectURL string
	name, arn                     string // in IAM
}

// provider returns nil if the user's account has no single sign-on.
func (c Config) provider(r *web.Request) *provider {
	if c.SSO.Issuer == "" || r.User.Identity.Principal.Account != c.SSOAccount {
		return nil
	}
	_, name, _ := strings.Cut(c.SSO.Issuer, "://")
	e := iam.Entity{Kind: iam.KindProvider, Account: c.SSOAccount, Name: name}
	return &provider{Issuer: c.SSO.Issuer, ClientID: c.SSO.ClientID, RedirectURL: r.ConsoleURL() + oidc.CallbackPage, name: name, arn: e.ARN()}
}

type object = map[string]any

type statement struct {
	Effect    string
	Principal any `json:",omitempty"`
	Action    any
	Resource  any    `json:",omitempty"`
	Condition object `json:",omitempty"`
}

// allow returns a policy with these statements as Allow.
func allow(statements ...statement) string {
	for i := range statements {
		statements[i].Effect = "Allow"
	}
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(struct { // it has only strings
		Version   string
		Statement []statement
	}{"2012-10-17", statements})
	return strings.TrimSpace(text.String())
}

// literal escapes what a policy would take for a wildcard or a variable.
var literal = strings.NewReplacer("$", "${$}", "*", "${*}", "?", "${?}").Replace

// trust returns a policy that admits the console's tokens if a claim has a value, alone or in a list.
func (p *provider) trust(claim, value string) string {
	return allow(statement{Principal: object{"Federated": p.arn}, Action: "sts:AssumeRoleWithWebIdentity", Condition: object{
		"StringEquals":             object{p.name + ":aud": literal(p.ClientID)},
		"ForAnyValue:StringEquals": object{p.name + ":" + claim: literal(value)},
	}})
}

// register makes IAM accept the console's tokens. It returns false if the user must confirm that first.
func (p *provider) register(r *web.Request) (bool, error) {
	clients, err := r.IAM().ProviderClients(r.Context(), p.arn)
	switch {
	case web.Code(err) == "NoSuchEntity":
		return true, r.IAM().AddProvider(r.Context(), p.Issuer, p.ClientID)
	case err != nil || slices.Contains(clients, p.ClientID):
		return true, err
	case !r.Confirmed():
		return false, r.Confirm(web.Confirmation{
			Title: "Accept the console's tokens from " + p.name + "?", Action: "Add the client", Back: r.Place("roles"),
			Text: "This provider is registered for other clients. Existing roles that trust it without a condition on aud will also accept tokens for " + p.ClientID + ".",
		})
	}
	return true, r.IAM().AddProviderClient(r.Context(), p.arn, p.ClientID)
}

func (k identities) addRole(r *web.Request) error {
	rights, err := rightsOf(r)
	if err != nil {
		return err
	}
	maxSession, err := time.ParseDuration(r.FormValue("session"))
	if err != nil {
		return invalid("Choose how long a session lasts.")
	}
	var trust string
	switch p, user, claim, value := k.provider(r), field(r, "user"), field(r, "claim"), field(r, "value"); {
	case user != "" && value == "":
		e, err := r.IAM().Find(r.Context(), iamclient.Identity{Kind: iamclient.User, Name: user})
		if err != nil {
			return err
		}
		trust = allow(statement{Principal: object{"AWS": e.ARN}, Action: "sts:AssumeRole"})
	case user == "" && claim != "" && value != "" && p != nil:
		if ok, err := p.register(r); !ok || err != nil {
			return err
		}
		trust = p.trust(claim, value)
	default:
		return invalid("Say who may assume the role: either a user, or people with a claim and its value.")
	}
	id := k.named(r)
	if err := r.IAM().AddRole(r.Context(), id.Name, trust, maxSession, rights); err != nil {
		return err
	}
	if err := addGrants(r, id, checkedGrants(r)); err != nil {
		return web.Errorf(web.Status(err), "The %s was created, but is not an administrator. %s", id, web.Message(err))
	}
	return r.Done(urlOf(id), "Created "+id.String()+".")
}
