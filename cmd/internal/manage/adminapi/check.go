package adminapi

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// Check requests /readyz from the admin listener at addr. It returns nil if the server is ready.
func Check(ctx context.Context, addr string) error {
	res, err := getUnverified(ctx, addr, "/readyz")
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(res.Body, 4096)) // only part of the error message
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", res.Status, strings.TrimSpace(string(body)))
	}
	return nil
}

// dialable replaces the host of a wildcard listen address, so that it can be dialed.
func dialable(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	ip, err := netip.ParseAddr(host)
	switch {
	case host == "" || err == nil && ip.IsUnspecified() && ip.Is4():
		host = "127.0.0.1"
	case err == nil && ip.IsUnspecified():
		host = "localhost" // ::1, or 127.0.0.1 where IPv6 is off
	}
	return net.JoinHostPort(host, port)
}
