package ldapdir

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"catena/cmd/internal/node/config"
)

// dialTimeout is short, so that a sign-in can still try the next replica.
const dialTimeout, requestTimeout = 4 * time.Second, 10 * time.Second

// Client connects to a directory whose settings have passed their Check.
type Client struct {
	config.LDAP
	// RootCAs replaces the host's CAs if it is not nil.
	RootCAs *x509.CertPool
}

// Conn is a connection for one sign-in or one check. It is not safe for concurrent use.
type Conn struct {
	// Server describes where and how it is connected.
	Server string

	settings config.LDAP
	ldap     *ldap.Conn
	unwatch  func() bool
}

// ErrBind means that a server has refused the account that searches.
var ErrBind = errors.New("the directory has refused the account for searches")

// Open returns a connection to the first server that answers, which is ready for searches. It ends with ctx.
func (c Client) Open(ctx context.Context) (*Conn, error) {
	var failures []string
	for _, text := range c.URLs {
		host, port, isTLS, _ := config.ParseLDAPURL(text) // it has been checked
		addresses, err := c.resolve(ctx, host, port)
		if err != nil {
			failures = append(failures, err.Error())
		}
		for _, address := range addresses {
			conn, err := c.dial(ctx, address, isTLS)
			if err == nil || errors.Is(err, ErrBind) { // the others would refuse it too, and might lock the account
				return conn, err
			}
			failures = append(failures, fmt.Sprintf("connect to %s: %v", address, err))
		}
	}
	return nil, errors.New(strings.Join(failures, "; "))
}

func (c Client) resolve(ctx context.Context, host, port string) (addresses []string, err error) {
	if !c.UsesSRV {
		return []string{net.JoinHostPort(host, port)}, nil
	}
	_, records, err := net.DefaultResolver.LookupSRV(ctx, "", "", host)
	for _, r := range records {
		addresses = append(addresses, net.JoinHostPort(strings.TrimSuffix(r.Target, "."), strconv.Itoa(int(r.Port))))
	}
	return addresses, err
}

func (c Client) dial(ctx context.Context, address string, isTLS bool) (*Conn, error) {
	raw, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	// The limit covers the handshake and the bind, so that a server that only accepts connections is passed over.
	abort := func() { _ = raw.Close() }
	timer := time.AfterFunc(dialTimeout, abort)
	defer timer.Stop()
	conn := &Conn{Server: address + " with TLS", settings: c.LDAP, unwatch: context.AfterFunc(ctx, abort)}

	host, _, _ := net.SplitHostPort(address) // resolve has joined it
	tlsConfig := &tls.Config{ServerName: host, RootCAs: c.RootCAs, InsecureSkipVerify: c.SkipsVerify}
	stream := raw
	if isTLS {
		secure := tls.Client(raw, tlsConfig)
		stream, err = secure, secure.Handshake()
	}
	conn.ldap = ldap.NewConn(stream, isTLS)
	conn.ldap.Start()
	conn.ldap.SetTimeout(requestTimeout)
	switch {
	case isTLS:
	case c.IsInsecure:
		conn.Server = address + " without TLS, so passwords cross the network as text"
	default:
		err = conn.ldap.StartTLS(tlsConfig)
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("start TLS: %w", err)
	}
	if err := conn.bindForSearches(); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// Close ends the connection.
func (c *Conn) Close() {
	c.unwatch()
	_ = c.ldap.Close() // nothing was written to the directory
}

// IsBroken reports whether an error means that further requests would fail too.
func (c *Conn) IsBroken(err error) bool {
	return err != nil && (c.ldap.IsClosing() || ldap.IsErrorAnyOf(err, ldap.ErrorNetwork, ldap.LDAPResultBusy, ldap.LDAPResultUnavailable))
}

func (c *Conn) bindForSearches() error {
	request := &ldap.SimpleBindRequest{Username: c.settings.BindDN, Password: c.settings.BindPassword, AllowEmptyPassword: c.settings.BindDN == ""}
	_, err := c.ldap.SimpleBind(request)
	if err == nil || c.IsBroken(err) {
		return err
	}
	return fmt.Errorf("%w, %q: %w", ErrBind, c.settings.BindDN, err)
}

// CheckPassword returns ErrWrongPassword for any refusal, because its cause would reveal that the name exists. After a success, the
// connection is ready for searches again.
func (c *Conn) CheckPassword(e Entry, password string) error {
	if password == "" { // a directory takes that for an anonymous bind, which succeeds
		return ErrWrongPassword
	}
	err := c.ldap.Bind(e.spelling, password)
	refusal, isAnswer := errors.AsType[*ldap.Error](err)
	switch {
	case err == nil:
		return c.bindForSearches()
	case isAnswer && refusal.ResultCode < ldap.ErrorNetwork:
		return fmt.Errorf("%w: %s", ErrWrongPassword, ldap.LDAPResultCodeMap[refusal.ResultCode])
	}
	return fmt.Errorf("bind as the person: %w", err)
}

// search returns the entries below each base. A limit of 0 means all. It ignores referrals, which would send the password elsewhere.
func (c *Conn) search(bases []string, scope int, filter string, limit int, attributes ...string) (entries []*ldap.Entry, err error) {
	const pageSize = 500
	for _, base := range bases {
		request := ldap.NewSearchRequest(base, scope, ldap.NeverDerefAliases, limit, 0, false, filter, attributes, nil)
		var result *ldap.SearchResult
		if limit == 0 {
			result, err = c.ldap.SearchWithPaging(request, pageSize)
		} else {
			result, err = c.ldap.Search(request)
		}
		isEnough := limit > 0 && ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded) && len(result.Entries) > 0
		if err != nil && !isEnough {
			return nil, fmt.Errorf("search below %q: %w", base, err)
		}
		entries = append(entries, result.Entries...)
	}
	return entries, nil
}

// read returns the entry with a DN if it matches the filter, and otherwise nil.
func (c *Conn) read(dn, filter string, attributes ...string) (*ldap.Entry, error) {
	entries, err := c.search([]string{dn}, ldap.ScopeBaseObject, filter, 1, attributes...)
	if len(entries) > 0 {
		return entries[0], nil
	}
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultReferral) {
		return nil, nil
	}
	return nil, err
}
