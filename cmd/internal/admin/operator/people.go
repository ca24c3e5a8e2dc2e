package operator

import (
	"context"

	"catena/cmd/internal/manage/adminapi"
)

func init() { bind(adminapi.OpSignInTest, (*Operator).SignInTest) }

// SignInTest handles adminapi.OpSignInTest.
func (o *Operator) SignInTest(ctx context.Context, in adminapi.SignInTestRequest) (adminapi.SignInTestResponse, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.SignInTestResponse{}, err
	}
	if !a.People.HasLDAP() && !a.People.HasOpenID() {
		return adminapi.SignInTestResponse{}, &adminapi.Refusal{Reason: "this server has no provider of people: start it with --ldap-url or --console-oidc-issuer"}
	}
	out, err := a.People.Test(ctx, in)
	return out, accessError(err)
}
