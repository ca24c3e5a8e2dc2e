package minioenv

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/minio/notifyconf"
	"catena/cmd/internal/node/config"
)

const auditWebhookPrefix = "MINIO_AUDIT_WEBHOOK_"

// auditEnable matches the variable that declares a receiver, with its kind and its ending.
var auditEnable = regexp.MustCompile(`^MINIO_AUDIT_(WEBHOOK|KAFKA)_ENABLE(_.+)?$`)

// applyAuditReceivers translates MINIO_AUDIT_*. A receiver that cannot work is treated like such a target of events.
func (t *translation) applyAuditReceivers() {
	for _, name := range t.unused.names() {
		m := auditEnable.FindStringSubmatch(name)
		if m == nil {
			continue
		}
		isOn, err := input.ParseBool(t.unused.take(name))
		switch {
		case err != nil:
			err = errors.New("it must be on or off")
		case m[1] == "WEBHOOK":
			err = t.applyAuditWebhook(m[2], isOn)
		case isOn:
			err = errors.New("the audit log cannot go to Kafka, only to --audit-webhook or --audit-log")
		}
		if err != nil {
			t.refuseTarget(notifyconf.Declared{Variables: map[string]string{notifyconf.EnableKey: name}}, err)
		}
	}
}

// applyAuditWebhook takes the variables with an ending that have an effect, and leaves the others to reportUnused.
func (t *translation) applyAuditWebhook(ending string, isOn bool) error {
	take := func(key string) string { return t.unused.take(auditWebhookPrefix + key + ending) }
	batch, errBatch := strconv.Atoi(cmp.Or(take("BATCH_SIZE"), "1"))
	webhook, err := config.NewAuditTarget(map[string]string{
		"endpoint": take("ENDPOINT"), "auth_token": take("AUTH_TOKEN"), "client_cert": take("CLIENT_CERT"), "client_key": take("CLIENT_KEY"),
		"timeout": take("HTTP_TIMEOUT"),
	})
	switch {
	case !isOn:
		return nil
	case err != nil:
		return err
	case errBatch != nil || batch < 1:
		return fmt.Errorf("%sBATCH_SIZE%s must be a whole number, 1 or more", auditWebhookPrefix, ending)
	}
	_, err = sink.TLSConfig(sink.TLSOptionsOf(webhook)) // the gateway would not start without the client's pair
	if err != nil {
		return err
	}
	r := config.AuditReceiver{Name: auditWebhookPrefix + "ENDPOINT" + ending, Target: webhook, Batch: batch, HasRawToken: true}
	t.values = append(t.values, config.Adapted{Apply: func(c *config.Config) { c.MinIOAuditReceivers = append(c.MinIOAuditReceivers, r) }})
	return nil
}
