package people

import (
	"context"
	"errors"
	"strings"

	"catena/cmd/internal/people/openid"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/iam/webid"
	"catena/s3api/s3err"
)

// errLacksClaim refuses a token that cannot be stored. The person may have left their last group, or the provider may have stopped
// sending the claim. Dropping their groups would stop their keys in the second case, and could lift a Deny.
var errLacksClaim = iam.Errorf(iam.InvalidParameterValue, "The token lacks the claim of groups or policies that this person's earlier tokens had. "+
	"Their keys keep their rights until they lapse, or until an administrator disables them.")

// SignInByToken implements query.Providers.
func (s *Service) SignInByToken(ctx context.Context, in query.WebToken) (query.SignIn, error) {
	client := s.selectOpenID(in.RoleARN)
	if client == nil {
		return query.SignIn{}, iam.Errorf(iam.InvalidParameterValue, "RoleArn must name the role of one of this server's OpenID providers.")
	}
	token, err := client.Verify(ctx, in.Token, in.AccessToken, in.Turn)
	if err != nil {
		return query.SignIn{}, s.tokenError(client, err)
	}
	p := client.Person(token, s.cfg.Lapse)
	user, err := s.store(ctx, p, func(snapshot *iam.Snapshot, old *iam.Person) bool {
		return token.Claims[client.GroupsClaim] == nil && len(snapshot.GroupsOf(old)) > 0 ||
			client.PolicyClaim != "" && token.Claims[client.PolicyClaim] == nil && len(snapshot.AssignedPolicies(old)) > 0
	})
	return query.SignIn{User: user, Name: p.Name}, err
}

// selectOpenID returns the provider whose role an ARN names, or else the one without a role, or nil.
func (s *Service) selectOpenID(roleARN string) (selected *openid.Client) {
	for _, c := range s.openID {
		switch {
		case c.RoleID != "" && strings.HasSuffix(roleARN, ":role/"+c.RoleID):
			return c
		case c.RoleID == "" && selected == nil:
			selected = c
		}
	}
	return selected
}

func (s *Service) tokenError(client *openid.Client, err error) error {
	switch {
	case s3err.Is(err, s3err.SlowDown):
		return err
	case errors.Is(err, webid.ErrExpired):
		return iam.Errorf(iam.ExpiredIdentityToken, "The web identity token has expired.")
	case errors.Is(err, webid.ErrUnreachable):
		s.cfg.Log.Warn("cannot ask the OpenID provider for a sign-in", "provider", client.Provider, "err", err)
		return iam.Errorf(iam.IDPCommunicationError, "The identity provider cannot be asked at the moment. Access keys still work.")
	}
	return iam.Errorf(iam.InvalidIdentityToken, "The token is not a valid token of the provider for this store. "+
		"An operator can find the cause with `catena sign-in test`.")
}
