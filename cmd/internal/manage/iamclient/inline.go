package iamclient

import "context"

// PutInlinePolicy creates or replaces an inline policy.
func (c Client) PutInlinePolicy(ctx context.Context, id Identity, name, document string) error {
	return c.change(ctx, id.Kind.action("Put{Kind}Policy"), id.params("PolicyName", name, "PolicyDocument", document))
}

// DeleteInlinePolicy is like Detach, but keeps a managed policy with the same name.
func (c Client) DeleteInlinePolicy(ctx context.Context, id Identity, name string) error {
	return c.change(ctx, id.Kind.action("Delete{Kind}Policy"), id.params("PolicyName", name))
}
