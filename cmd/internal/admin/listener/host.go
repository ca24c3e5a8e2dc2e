package listener

import (
	"fmt"
	"net/http"
	"strings"

	"catena/cmd/internal/manage/adminapi"
)

// onlyLocalHost refuses requests for a host that is not this machine. It protects a listener on
// loopback from DNS rebinding: a web page whose name resolves to 127.0.0.1 could otherwise read
// metrics and profiles through the operator's browser. addr is the configured listen address.
func onlyLocalHost(next http.Handler, addr string) http.Handler {
	configured := adminapi.HostOnly(addr)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host := adminapi.HostOnly(r.Host); !adminapi.IsLocal(host) && !strings.EqualFold(host, configured) {
			respond(w, http.StatusMisdirectedRequest, fmt.Sprintf("the Host header is %.100q, but the admin listener is only for this machine: "+
				"use 127.0.0.1 or localhost, also as the Host that a proxy sends", r.Host))
			return
		}
		next.ServeHTTP(w, r)
	})
}
