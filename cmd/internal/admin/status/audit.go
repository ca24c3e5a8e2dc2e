package status

import (
	"fmt"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// recentLossSeconds is how long a gap is a warning. It remains a notice, because only a restart resets the count.
const recentLossSeconds = 24 * 60 * 60

// auditWebhookFindings returns a finding for the receivers that fail, and one for those that lack records.
func auditWebhookFindings(st adminapi.Status) (out findings) {
	var failures, gaps []string
	gapLevel := Notice
	for _, w := range st.AuditWebhooks {
		name := w.Name + " on " + w.Host
		if w.Error != "" {
			failures = append(failures, fmt.Sprintf("%s: %s; %s waiting", name, w.Error, phrase.CountText(w.Waiting, "record is", "records are")))
		}
		if w.Lost == 0 {
			continue
		}
		gaps = append(gaps, fmt.Sprintf("%s: %s lost since the gateway started, the last %s ago", name,
			phrase.CountText(w.Lost, "record", "records"), phrase.AboutTime(w.SecondsSinceLoss)))
		if w.SecondsSinceLoss < recentLossSeconds {
			gapLevel = Warning
		}
	}
	out.addIf(len(failures) > 0, Finding{
		Kind: "audit_webhook_fails", Level: Warning, Title: "Records cannot be delivered to an audit webhook.", Lines: failures,
		Step: "Repair the receiver. The records wait in memory, so a restart of the gateway or a long outage loses them.",
	})
	out.addIf(len(gaps) > 0, Finding{
		Kind: "audit_webhook_gap", Level: gapLevel, Title: "An audit webhook has missed records.", Lines: gaps,
		Step: "The server's log has the cause. If the receiver is too slow, send larger batches. Only `--audit-log` can have the missed records.",
	})
	return out
}
