package web

import (
	"net"

	"catena/cmd/internal/admin"
)

// Caller names the user for admin.API.Direct.
func (r *Request) Caller() admin.Caller {
	return admin.Caller{AccessKey: r.User.Principal.AccessKey, ARN: r.User.Identity.Principal.ARN, Addr: net.JoinHostPort(r.Client.Addr.String(), "0")}
}
