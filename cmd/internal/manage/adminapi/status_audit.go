package adminapi

// AuditWebhook is the delivery of the audit log from one gateway to one receiver.
type AuditWebhook struct {
	Name             string `json:"name"`                         // the setting or variable that has its URL
	Host             string `json:"host"`                         // that of the gateway
	Error            string `json:"error,omitempty"`              // why the last attempt has failed
	Waiting          int64  `json:"waiting"`                      // records in the gateway's memory
	Lost             int64  `json:"lost"`                         // records given up since the gateway started
	SecondsSinceLoss int64  `json:"seconds_since_loss,omitempty"` // the age of the last loss
}
