package iamclient

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"strconv"
	"time"
)

// AddRole creates a role with its policies. Its sessions last up to maxSession.
func (c Client) AddRole(ctx context.Context, name, trust string, maxSession time.Duration, rights Rights) error {
	id := Identity{Role, name}
	seconds := strconv.Itoa(int(maxSession.Seconds()))
	if err := c.change(ctx, "CreateRole", id.params("AssumeRolePolicyDocument", trust, "MaxSessionDuration", seconds)); err != nil {
		return err
	}
	err := c.Attach(ctx, id, rights)
	if err == nil {
		return nil
	}
	if undo := c.Remove(context.WithoutCancel(ctx), id); undo != nil {
		return fmt.Errorf("%w\nThe incomplete %s could not be removed: %v", err, id, undo)
	}
	return err
}

// Trust returns the trust policy of a role.
func (c Client) Trust(ctx context.Context, role string) (json.RawMessage, error) {
	r, err := c.call(ctx, "GetRole", params{"RoleName": role})
	if err != nil {
		return nil, err
	}
	return decodeDocument(r.Role.Trust)
}

// SetTrust replaces the trust policy of a role.
func (c Client) SetTrust(ctx context.Context, role, document string) error {
	return c.change(ctx, "UpdateAssumeRolePolicy", params{"RoleName": role, "PolicyDocument": document})
}

// ProviderClients returns the client ids of an OpenID Connect provider.
func (c Client) ProviderClients(ctx context.Context, arn string) ([]string, error) {
	var response struct {
		IDs []string `xml:"GetOpenIDConnectProviderResult>ClientIDList>member"`
	}
	body, err := c.Send(ctx, "GetOpenIDConnectProvider", params{"OpenIDConnectProviderArn": arn})
	if err == nil {
		err = xml.Unmarshal([]byte(body), &response)
	}
	return response.IDs, err
}

// AddProvider registers an OpenID Connect provider with one client.
func (c Client) AddProvider(ctx context.Context, issuer, clientID string) error {
	return c.change(ctx, "CreateOpenIDConnectProvider", params{"Url": issuer, "ClientIDList.member.1": clientID})
}

// AddProviderClient makes a provider's tokens for another client valid.
func (c Client) AddProviderClient(ctx context.Context, arn, clientID string) error {
	return c.change(ctx, "AddClientIDToOpenIDConnectProvider", params{"OpenIDConnectProviderArn": arn, "ClientID": clientID})
}
