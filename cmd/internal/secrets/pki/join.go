package pki

import (
	"context"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/retry"
)

// Join waits between attempts, at first for minBackoff and at most for maxBackoff.
const (
	minBackoff = 250 * time.Millisecond
	maxBackoff = 8 * time.Second
)

// JoinConfig configures Join.
type JoinConfig struct {
	// Address is the host:port of any node of the cluster.
	Address string
	Roles   chain.Roles
	// Exactly one of Token and Insecure is required.
	Token    Token
	Insecure bool
	// Previous is set for a node that has joined before. Join renews these credentials in place.
	Previous *Credentials
	// Dial defaults to TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Logger defaults to none.
	Logger *slog.Logger
}

// Validate returns the first problem of the configuration.
func (c JoinConfig) Validate() error {
	if _, _, err := net.SplitHostPort(c.Address); err != nil {
		return errors.New("the address is not host:port") // it may be a misplaced token
	}
	switch {
	case c.Insecure && (!c.Token.IsZero() || c.Previous != nil):
		return errors.New("an insecure cluster has no tokens or certificates")
	case !c.Insecure && c.Token.IsZero():
		return errors.New("a token is required")
	case c.Previous != nil && c.Token.claims.isForeignTo(c.Previous.current.Load().ca.cert):
		return fmt.Errorf("%w: this node belongs to cluster %s", ErrTokenForeign, c.Previous.Cluster())
	}
	return validateRoles(c.Roles)
}

// Joined is the result of Join.
type Joined struct {
	Cluster chain.ClusterID
	Self    transport.Peer
	// Credentials is nil in an insecure cluster. The caller must store them with Keep.
	Credentials *Credentials
	// Welcome is the result of the issuer's Config.Welcome.
	Welcome []byte
}

// Join asks a cluster to admit this node. It retries until it is admitted or refused, or ctx ends.
// A refusal wraps ErrTokenExpired, ErrTokenForeign, ErrTokenRoles or ErrRefused.
func Join(ctx context.Context, cfg JoinConfig) (Joined, error) {
	if err := cfg.Validate(); err != nil {
		return Joined{}, fmt.Errorf("join: %w", err)
	}
	j := newJoiner(cfg)
	if cfg.Insecure {
		var err error
		unnamed := transport.Peer{Node: chain.NodeID{1}} // a stream does not name its sender
		if j.plain, err = transport.New(transport.Config{Self: unnamed, Insecure: true, Dial: cfg.Dial}); err != nil {
			return Joined{}, fmt.Errorf("join: %w", err)
		}
		defer j.plain.Close()
	}
	return j.run(ctx)
}

func (j *joiner) run(ctx context.Context) (Joined, error) {
	var last error
	for backoff := minBackoff; ; backoff = retry.Backoff(backoff, minBackoff, maxBackoff) {
		joined, err := j.attempt(ctx)
		switch {
		case err == nil:
			return joined, nil
		case refusalName(err) != "":
			return Joined{}, fmt.Errorf("join %s: %w", j.Address, err)
		case ctx.Err() == nil:
			j.warn(err)
			last = err
		case last == nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
			last = fmt.Errorf("no response: %w", err)
			j.warn(last) // a caller that tries several seeds does not log the result
		case last == nil:
			last = err
		}
		if !retry.Pause(ctx, backoff) {
			return Joined{}, fmt.Errorf("join %s: %w; last error: %v", j.Address, ctx.Err(), last)
		}
	}
}

// warn logs a failed attempt. Unless a node has replied, the error rarely shows its cause, so warn adds the usual ones.
func (j *joiner) warn(err error) {
	attrs := []any{"address", j.Address, "err", err}
	if !errors.As(err, new(replyError)) {
		attrs = append(attrs, "advice", "check that a node runs with this --listen address, and that both nodes or neither use --insecure-dev")
	}
	orDiscard(j.Logger).Warn("cannot join yet", attrs...)
}

// joiner has what all attempts of a Join share.
type joiner struct {
	JoinConfig
	key      ed25519.PrivateKey
	exchange *ecdh.PrivateKey // never stored
	request  joinRequest
	// plain opens the streams of an insecure join, and confines them to loopback.
	plain *transport.Endpoint
}

func newJoiner(cfg JoinConfig) *joiner {
	j := &joiner{JoinConfig: cfg, key: newKey()}
	a := application{Roles: cfg.Roles}
	if cfg.Insecure {
		j.request.Application = encode(a)
		return j
	}
	if cfg.Previous != nil {
		s := cfg.Previous.current.Load()
		j.key, a.Previous = s.key, s.cert.Raw
	}
	j.exchange = newExchangeKey()
	a.Claims, a.Key, a.Exchange = cfg.Token.claims[:], publicKey(j.key), j.exchange.PublicKey().Bytes()
	j.request.Application = encode(a)
	j.request.TokenProof = j.request.tokenProof(cfg.Token.secret())
	j.request.KeyProof = ed25519.Sign(j.key, j.request.keyProofText())
	return j
}

func (j *joiner) attempt(ctx context.Context) (Joined, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	conn, err := j.connect(ctx)
	if err != nil {
		return Joined{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := writeFrame(conn, encode(j.request)); err != nil {
		return Joined{}, fmt.Errorf("send request: %w", err)
	}
	body, err := readFrame(conn, maxReply)
	if err != nil {
		return Joined{}, fmt.Errorf("read reply: %w", err)
	}
	g, err := j.decodeReply(body)
	if err != nil {
		return Joined{}, err
	}
	creds, err := j.credentials(g)
	if err != nil {
		return Joined{}, fmt.Errorf("check the new certificate: %w", err)
	}
	return Joined{Cluster: g.Cluster, Self: transport.Peer{Node: g.Node, Roles: j.Roles}, Credentials: creds, Welcome: g.Welcome}, nil
}

// connect returns a stream to a node of the token's cluster.
func (j *joiner) connect(ctx context.Context) (net.Conn, error) {
	if j.plain != nil {
		return j.plain.DialStream(ctx, j.Address, joinProtocol)
	}
	return dialTLS(ctx, j.Dial, j.Address, joinProtocol, j.verifyServer)
}

// dialFunc opens a connection. nil stands for TCP.
type dialFunc = func(ctx context.Context, address string) (net.Conn, error)

// dialTLS opens a stream without a client certificate. If verify is nil, the protocol must authenticate the server.
func dialTLS(ctx context.Context, dial dialFunc, address, protocol string, verify func(tls.ConnectionState) error) (*tls.Conn, error) {
	raw, err := dialRaw(ctx, dial, address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{protocol},
		InsecureSkipVerify: true, // the default check needs a host name; VerifyConnection replaces it
		VerifyConnection:   verify,
	})
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}

func dialRaw(ctx context.Context, dial dialFunc, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if dial != nil {
		return dial(ctx, address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// verifyServer accepts only a node whose certificate is from the CA that the token names.
func (j *joiner) verifyServer(conn tls.ConnectionState) error {
	certs := conn.PeerCertificates
	if len(certs) != 2 || fingerprintOf(certs[1]) != j.Token.claims.fingerprint() {
		return ErrTokenForeign
	}
	_, err := authority{cert: certs[1]}.verify(certs[0], time.Now())
	return err
}

// decodeReply returns the grant in an encoded joinReply.
func (j *joiner) decodeReply(body []byte) (g grant, err error) {
	var reply joinReply
	if json.Unmarshal(body, &reply) != nil {
		return g, errors.New("malformed reply")
	}
	if err := reply.err(); err != nil {
		return g, err
	}
	plain := reply.Grant
	if !j.Insecure {
		if plain, err = j.request.openGrant(j.Token.secret(), j.exchange, plain); err != nil {
			return g, fmt.Errorf("decrypt reply: %w", err)
		}
	}
	if json.Unmarshal(plain, &g) != nil || g.Cluster.IsZero() || g.Node.IsZero() {
		return g, errors.New("malformed grant")
	}
	return g, nil
}

func (j *joiner) credentials(g grant) (*Credentials, error) {
	switch {
	case j.Insecure:
		return nil, nil
	case j.Previous != nil:
		return j.Previous, j.Previous.setCertificate(slices.Concat(g.Certificate, g.CA))
	}
	s, err := fileBody{Counter: 1, Key: j.key.Seed(), Certificate: g.Certificate, CA: g.CA}.parse()
	if err != nil {
		return nil, err
	}
	if _, err := s.ca.verify(s.cert, time.Now()); err != nil {
		return nil, err
	}
	return newCredentials(s), nil
}
