package mc

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"catena/s3api/edge"
	"catena/s3api/s3err"
)

// counterparts has the advice for the routes that are not served. A route matches by the beginning of its name, and the first match counts.
var counterparts = []struct{ routes, advice string }{
	{"trace", "Follow requests with `catena trace`. The scanner's counterpart is `catena scrub`."},
	{"log", "No command shows the log: the server writes it to standard error. `catena status` shows what needs attention."},
	{"heal/ background-heal/", "Lost copies are replaced without a command. `catena status` shows the progress, and `catena scrub` verifies all data."},
	{"metrics", "`catena status` shows scrubs and repairs, `catena du` the buckets, and `catena replicate status` the copies. There are no batch jobs."},
	{"scanner/ accountinfo", "`catena du` shows the sizes of buckets."},
	{"storageinfo healthinfo", "`catena status --verbose` shows the disks and their health."},
	{"pools/", "`catena store drain` and `catena node drain` empty disks and hosts, `catena plan` shows the progress, and `catena plan revert` cancels."},
	{"rebalance/", "Data is balanced without a command. `catena plan` shows what moves, and `catena plan stop` stops it."},
	{"update", "No command installs a release. Replace the program on each host, and then run `catena upgrade`."},
	{"config list-config-history-kv clear-config-history-kv restore-config-history-kv", settingsAdvice},
	{"export-iam export-bucket-metadata", "No command writes such an archive. `catena migrate` copies users and settings from a running server, and `catena apply` creates them from a file."},
	{"import-iam import-bucket-metadata", "`catena migrate` copies users and settings from a running MinIO, and `catena apply` creates them from a file."},
	{"site-replication/", "`catena migrate` moves a MinIO here. Between two Catenas, `catena replicate pair` sets up a standby, and `catena replicate site` shows it."},
	{"bandwidth ?replication-check", replicationAdvice},
	{"?replication-reset-cancel", "No command cancels a comparison. `catena replicate pause` stops the copying."},
	{"idp/ldap/", "`catena key list` shows the keys of people, and so does a newer mc."},
	{"idp-config/ldap", ldapAdvice},
	{"idp/openid/ idp-config", "Start each server with the variables MINIO_IDENTITY_OPENID_CONFIG_URL, _CLIENT_ID and so on, or with `catena server --console-oidc-issuer`."},
	{"temporary-account-info", noSessionsAdvice},
	{"revoke-tokens/", "`catena key disable-all` ends the sessions of a user, together with its keys."},
	{"kms/key/create", "Use `catena kms create`."},
	{"kms/key/list", "Use `catena kms list`."},
	{"kms/", "`catena kms status` tries the root key, and `catena kms list` shows the named keys."},
	{"tier", "There are no tiers, so no command manages them. `catena replicate add` keeps a copy at another store."},
	{"start-job status-job describe-job list-jobs cancel-job generate-job list-supported-job-types",
		"There are no batch jobs. `catena replicate add` and `catena migrate` copy buckets, `catena kms encrypt` changes keys, and lifecycle rules expire objects."},
	{"speedtest", "Use `catena bench`."},
	{"inspect-data object-summary", "`catena object` shows where the copies of an object are."},
	{"top/locks force-unlock", "There are no such locks, so no command shows them. `catena trace` shows slow requests."},
}

const (
	ldapAdvice        = "Start each server with the variables MINIO_IDENTITY_LDAP_SERVER_ADDR, _LOOKUP_BIND_DN and so on, or with `catena server --ldap-url`."
	settingsAdvice    = "Settings come from flags, variables and a file, and `catena config` prints them. `catena events list` shows the targets of events."
	replicationAdvice = "`catena replicate status` shows what is pending or has failed, and `catena replicate verify` compares a copy."
	noSessionsAdvice  = "Temporary keys are not stored, so no command shows them. `catena key list` shows the others."
)

// hidden has the routes for which MinIO's admin library discards the body of an error before it parses it.
var hidden = []string{"trace", "metrics", "export-iam", "export-bucket-metadata", "healthinfo", "inspect-data"}

// refuse returns the error for a route that is not served.
func refuse(req *edge.Request, name string) error {
	err := notSupported(fmt.Sprintf("%.64q of MinIO's admin API", name), adviceFor(name))
	if slices.Contains(hidden, name) && strings.Contains(req.Header.Get("user-agent"), "madmin-go") {
		err.Repeat = s3err.InBrokenTrailer
	}
	return err
}

func adviceFor(name string) string {
	for _, c := range counterparts {
		for route := range strings.FieldsSeq(c.routes) {
			if strings.HasPrefix(name, route) {
				return c.advice
			}
		}
	}
	return "No command takes its place. `catena help --all` lists those that exist."
}

func notSupported(what, advice string) *s3err.Error {
	return &s3err.Error{Code: s3err.NotImplemented, Status: http.StatusNotImplemented, Message: "Catena does not support " + what + ". " + advice}
}

// checkParams refuses a parameter that the endpoint does not know, unless it is turned off. Those of a presigned URL are the edge's.
func (e endpoint) checkParams(req *edge.Request, name string) error {
	for _, p := range req.Query {
		isKnown := slices.Contains(strings.Fields(e.params), p.Name) || "?"+p.Name == name || strings.HasPrefix(p.Name, "X-Amz-")
		if !isKnown && p.Value != "false" {
			return notSupported(fmt.Sprintf("the parameter %.64q of %s", p.Name, name), "Omit the option that sends it.")
		}
	}
	return nil
}
