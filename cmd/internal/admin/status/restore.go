package status

import (
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/restore"
)

// AddRestore adds a restore to the status, if job is not nil.
func AddRestore(status *adminapi.Status, job *restore.Job) {
	if job == nil {
		return
	}
	st := job.Status()
	out := &adminapi.Restore{Awaited: []adminapi.AwaitedStore{}, Error: phrase.FirstLine(st.Err)}
	for _, a := range st.Awaited {
		reason := "no node that answers has it"
		if a.NodeAnswers {
			reason = "its directory is missing or has failed"
		} else if a.Err != nil {
			reason = "its node does not answer: " + phrase.FirstLine(a.Err)
		}
		out.Awaited = append(out.Awaited, adminapi.AwaitedStore{
			Store: a.Store.String(), Node: OptionalID(a.Node), Host: a.Host, Chains: a.Chains, Reason: reason,
		})
	}
	status.Restore = out
}
