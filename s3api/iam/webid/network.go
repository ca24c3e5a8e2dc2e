package webid

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
)

const maxDocumentBytes = 256 << 10

var errPrivate = errors.New("only the first account may use a private address")

// globalIPv6 excludes, among others, the NAT64 prefixes, which embed IPv4 addresses.
var globalIPv6 = netip.MustParsePrefix("2000::/3")

// reserved lists ranges that package netip regards as global, but that may lead into the operator's network.
var reserved = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),
	netip.MustParsePrefix("100.64.0.0/10"),    // carrier-grade NAT and overlay networks
	netip.MustParsePrefix("168.63.129.16/32"), // Azure's host agent
	netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("192.0.2.0/24"),
	netip.MustParsePrefix("198.18.0.0/15"),
	netip.MustParsePrefix("198.51.100.0/24"),
	netip.MustParsePrefix("203.0.113.0/24"),
	netip.MustParsePrefix("240.0.0.0/4"),
	netip.MustParsePrefix("2001::/23"), // includes Teredo
	netip.MustParsePrefix("2001:db8::/32"),
	netip.MustParsePrefix("2002::/16"), // 6to4
}

func isPublic(addr netip.Addr) bool {
	addr = addr.Unmap()
	return addr.IsGlobalUnicast() && !addr.IsPrivate() && (addr.Is4() || globalIPv6.Contains(addr)) &&
		!slices.ContainsFunc(reserved, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// Validate returns an error if the issuer's URL is malformed or evidently forbidden. Host names are
// checked later, for each connection.
func (i Issuer) Validate() error {
	u, err := url.Parse(i.URL)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.ContainsAny(i.URL, "?#* ") {
		return errors.New("the URL must have a host, and no user, query or fragment")
	}
	if !isHTTPS(i.URL) && !(i.Trusted && strings.HasPrefix(i.URL, "http://")) {
		return errors.New("the URL must begin with https://")
	}
	addr, err := netip.ParseAddr(u.Hostname())
	if !i.Trusted && (err == nil && !isPublic(addr) || strings.EqualFold(u.Hostname(), "localhost")) {
		return errPrivate
	}
	return nil
}

func isHTTPS(location string) bool { return strings.HasPrefix(location, "https://") }

// newPublicClient returns a client that checks each address after name resolution, so that DNS
// cannot direct it into a private network. It uses no proxy, which would hide the address.
func newPublicClient() *http.Client {
	dialer := &net.Dialer{Timeout: fetchTimeout, Control: func(_, address string, _ syscall.RawConn) error {
		if target, err := netip.ParseAddrPort(address); err != nil || !isPublic(target.Addr()) {
			return errPrivate
		}
		return nil
	}}
	return withoutRedirects(http.Client{Transport: &http.Transport{
		DialContext: dialer.DialContext, TLSHandshakeTimeout: fetchTimeout, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
	}})
}

// withoutRedirects keeps a client from being sent to a URL without TLS.
func withoutRedirects(c http.Client) *http.Client {
	c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &c
}

func getJSON(ctx context.Context, client *http.Client, location string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("get %s: status %d", location, resp.StatusCode)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxDocumentBytes)).Decode(into); err != nil {
		return fmt.Errorf("decode %s: %w", location, err)
	}
	return nil
}
