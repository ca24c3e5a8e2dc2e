package status

import (
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/manage/adminapi"
)

// addAccessProblems adds what the gateways report about their audit logs and identity records.
func addAccessProblems(out *adminapi.Status, views *ClusterView) {
	for id, v := range views.Nodes {
		out.DamagedIdentities = max(out.DamagedIdentities, v.DamagedIdentities) // all gateways read the same records
		switch {
		case v.AuditLogError == "":
		case id.IsZero():
			out.AuditLogErrors = append(out.AuditLogErrors, v.AuditLogError)
		default:
			out.AuditLogErrors = append(out.AuditLogErrors, fmt.Sprintf("node %.8s: %s", id, v.AuditLogError))
		}
	}
	slices.Sort(out.AuditLogErrors)
}

func printAccessProblems(b *strings.Builder, st adminapi.Status) {
	for _, text := range st.AuditLogErrors {
		fmt.Fprintf(b, "THE AUDIT LOG CANNOT BE WRITTEN: %s\n  requests continue, and may not be recorded; check the disk or the reader of --audit-log\n", text)
	}
	if st.DamagedIdentities > 0 {
		fmt.Fprintf(b, "DAMAGED IDENTITY RECORDS: %d. Users who depend on them are denied everything\n"+
			"  a gateway's log names them with \"identity record is damaged\"; delete them and create them again\n"+
			"  if it logs \"cannot decrypt access key\" instead, only that key fails: keep the user and replace the key\n", st.DamagedIdentities)
	}
}
