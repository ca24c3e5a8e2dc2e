package config

import (
	"errors"
	"net/url"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/events/target"
)

// AuditWebhook has the settings audit-webhook and audit-webhook-*.
type AuditWebhook struct {
	URL string
	// After Load, Token also has the content of TokenFile.
	Token, TokenFile string
	Batch            int
}

// AuditReceiver is a webhook that gets the audit log.
type AuditReceiver struct {
	// Name is the setting or variable that has its URL.
	Name string
	// Target is normalized, and contains secrets.
	Target target.Target
	// Batch is the most records in one request.
	Batch int
	// HasRawToken is set if the token is the whole Authorization header, even if it has no space.
	HasRawToken bool
}

// auditTimeout is shorter than that of events, because the records wait in memory meanwhile.
const auditTimeout = "10s"

// NewAuditTarget returns the normalized webhook with these options. The error is a *target.InvalidError.
func NewAuditTarget(options map[string]string) (target.Target, error) {
	if options["timeout"] == "" {
		options["timeout"] = auditTimeout
	}
	return target.Target{Name: "audit", Kind: target.Webhook, Options: options}.Normalize()
}

func (w AuditWebhook) target() (target.Target, error) {
	return NewAuditTarget(map[string]string{"endpoint": w.URL, "auth_token": w.Token})
}

// AuditReceivers returns all webhooks of the audit log. The settings must be valid.
func (c Config) AuditReceivers() []AuditReceiver {
	t, err := c.AuditWebhook.target()
	if err != nil { // there is no URL
		return c.MinIOAuditReceivers
	}
	return append([]AuditReceiver{{Name: "audit-webhook", Target: t, Batch: c.AuditWebhook.Batch}}, c.MinIOAuditReceivers...)
}

func (w AuditWebhook) check() []error {
	_, err := w.target()
	invalid, _ := errors.AsType[*target.InvalidError](err)
	u, _ := url.Parse(w.URL) // the target has checked it
	switch {
	case w.Batch < 1:
		return []error{input.Invalid("audit-webhook-batch", "must be at least 1")}
	case w.URL == "" && w.Token == "":
	case w.URL == "":
		return []error{input.Invalid("audit-webhook", "the token needs the URL of the receiver")}
	case invalid != nil && invalid.Option == "auth_token":
		return []error{input.Invalid("audit-webhook-token", "%s", invalid.Reason)}
	case invalid != nil:
		return []error{input.Invalid("audit-webhook", "%s", invalid.Reason)}
	case u.User != nil:
		return []error{input.Invalid("audit-webhook", `the URL is not kept secret, so it must have no user or password: set audit-webhook-token to "Basic BASE64"`)}
	}
	return nil
}
