package web

import (
	"net"

	"catena/cmd/internal/manage/adminapi"
)

// Caller names the user for listener.API.Direct.
func (r *Request) Caller() adminapi.Caller {
	return adminapi.Caller{AccessKey: r.User.Principal.AccessKey, ARN: r.User.Identity.Principal.ARN, Addr: net.JoinHostPort(r.Client.Addr.String(), "0")}
}
