package pki

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/mapcodec"
	"catena/chain/mapcodec/maptest"
	"catena/chain/transport"
)

func TestJoinDirectlyAndForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		founder := c.start(found(t))
		token := newToken(t, founder.creds, chain.AllRoles)
		first, err := c.join(founder, JoinConfig{Token: token, Roles: chain.RoleStore})
		require.NoError(t, err)
		require.Equal(t, testCluster(), first.Cluster)
		require.Equal(t, "secrets of objectd", string(first.Welcome))
		require.Equal(t, first.Self, first.Credentials.Self())
		require.False(t, first.Credentials.HasCAKey())

		// The store cannot forward before it has a map, and the first voter in the map is silent.
		store := c.start(first.Credentials)
		silent := c.start(issued(t, founder.creds, 1, chain.RoleMaster, time.Now()))
		c.net.Block(store.address, silent.address)
		time.AfterFunc(3*time.Second, func() { c.publish(1, silent, founder) })
		second, err := c.join(store, JoinConfig{Token: token, Roles: chain.RoleGateway})
		require.NoError(t, err)
		require.Equal(t, "secrets of s3api", string(second.Welcome))
		require.NotEqual(t, first.Self.Node, second.Self.Node)

		peer, err := c.start(second.Credentials).cfg.Endpoint.Greet(t.Context(), store.address)
		require.NoError(t, err)
		require.Equal(t, first.Self, peer)
	})
}

func TestJoinRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		founder := c.start(found(t))
		store := c.start(issued(t, founder.creds, 2, chain.RoleStore, time.Now()))
		c.publish(1, founder)
		expired := newToken(t, founder.creds, chain.AllRoles)
		time.Sleep(time.Hour + time.Second)
		limited := newToken(t, founder.creds, chain.RoleStore)
		widened := limited
		widened.claims[claimsSize-1] = byte(chain.AllRoles)
		for _, at := range []*node{founder, store} {
			for _, bad := range []struct {
				token Token
				want  error
			}{{expired, ErrTokenExpired}, {limited, ErrTokenRoles}, {widened, ErrTokenForeign}, {newToken(t, found(t), chain.AllRoles), ErrTokenForeign}} {
				start := time.Now()
				_, err := c.join(at, JoinConfig{Token: bad.token, Roles: chain.RoleStore | chain.RoleMaster})
				require.ErrorIs(t, err, bad.want)
				require.Less(t, time.Since(start), time.Second, "a refusal is not retried")
			}
		}
	})
}

func TestJoinerRefusesAnImpostor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, founder, impostor := newCluster(t), found(t), found(t)
		n := c.start(impostor)
		j := newJoiner(JoinConfig{Address: n.address, Dial: c.net.Dialer("joiner:1"), Token: newToken(t, founder, chain.AllRoles)})
		_, err := j.connect(t.Context())
		require.ErrorIs(t, err, ErrTokenForeign)

		// The CA's certificate is public, so an impostor can present it.
		s := *impostor.current.Load()
		s.ca.cert = founder.current.Load().ca.cert
		impostor.current.Store(&s)
		_, err = j.connect(t.Context())
		require.ErrorContains(t, err, "not issued by this cluster")
	})
}

func TestForwarderLearnsNoSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		founder := newCluster(t).start(found(t))
		j := newJoiner(JoinConfig{Token: newToken(t, founder.creds, chain.AllRoles), Roles: chain.RoleGateway})
		sealed, err := founder.admit(t.Context(), encode(j.request))
		require.NoError(t, err)
		require.False(t, bytes.Contains(sealed, []byte("welcome")))

		_, err = founder.admit(t.Context(), encode(withKey(t, j.request, newKey())))
		require.ErrorIs(t, err, ErrTokenForeign)
	})
}

func TestTheTokenDoesNotOpenARecordedReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		founder := newCluster(t).start(found(t))
		j := newJoiner(JoinConfig{Token: newToken(t, founder.creds, chain.AllRoles), Roles: chain.RoleGateway})
		sealed, err := founder.admit(t.Context(), encode(j.request))
		require.NoError(t, err)
		secret := j.Token.secret()
		_, err = j.request.openGrant(secret, j.exchange, sealed)
		require.NoError(t, err)
		_, err = j.request.openGrant(secret, newExchangeKey(), sealed)
		require.Error(t, err)
		for _, bad := range [][]byte{nil, sealed[:exchangeSize], make([]byte, len(sealed))} {
			_, err = j.request.openGrant(secret, j.exchange, bad)
			require.Error(t, err)
		}
	})
}

// withKey returns a request for another key, with the old token proof.
func withKey(t *testing.T, r joinRequest, key ed25519.PrivateKey) joinRequest {
	var a application
	require.NoError(t, json.Unmarshal(r.Application, &a))
	a.Key = publicKey(key)
	r.Application = encode(a)
	r.KeyProof = ed25519.Sign(key, r.keyProofText())
	return r
}

func TestExpiredNodeKeepsItsID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		founder := c.start(found(t))
		old := issued(t, founder.creds, 2, chain.RoleStore, time.Now().Add(-200*day))
		require.True(t, old.NeedsToken())
		cfg := JoinConfig{Token: newToken(t, founder.creds, chain.AllRoles), Roles: chain.AllRoles, Previous: old}
		_, err := c.join(founder, cfg)
		require.ErrorIs(t, err, ErrRefused, "the roles differ")

		// A token and the public certificate are not enough.
		cfg.Roles = chain.RoleStore
		unsigned := newJoiner(cfg).request
		otherKey := withKey(t, unsigned, newKey())
		otherKey.TokenProof = otherKey.tokenProof(cfg.Token.secret())
		unsigned.KeyProof = otherKey.KeyProof
		for _, r := range []joinRequest{unsigned, otherKey} {
			_, err = founder.admit(t.Context(), encode(r))
			require.ErrorIs(t, err, ErrRefused)
		}

		joined, err := c.join(founder, cfg)
		require.NoError(t, err)
		require.Equal(t, chain.NodeID{2}, joined.Self.Node)
		require.False(t, joined.Credentials.NeedsToken())
		require.Equal(t, uint64(2), joined.Credentials.current.Load().counter, "it must win over the stored copies")
	})
}

func TestInsecureJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		founder := c.startAs(transport.Peer{Node: chain.NodeID{1}, Roles: chain.AllRoles}, nil)
		store := c.startAs(transport.Peer{Node: chain.NodeID{2}, Roles: chain.RoleStore}, nil)
		c.publish(1, founder)
		for _, at := range []*node{founder, store} {
			joined, err := c.join(at, JoinConfig{Insecure: true, Roles: chain.RoleGateway})
			require.NoError(t, err)
			require.Equal(t, testCluster(), joined.Cluster)
			require.Equal(t, "secrets of s3api", string(joined.Welcome))
			require.Nil(t, joined.Credentials)
		}
		_, err := c.join(c.start(issued(t, found(t), 3, chain.AllRoles, time.Now())), JoinConfig{Insecure: true, Roles: chain.RoleGateway})
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestBadRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		founder := c.start(found(t))
		for _, a := range []string{``, `{`, `{}`, `{"roles":255}`, `{"roles":1}`, `{"roles":1,"claims":"AAAA","key":"AAAA"}`} {
			_, err := founder.admit(t.Context(), encode(joinRequest{Application: []byte(a)}))
			require.ErrorIs(t, err, ErrRefused, a)
		}
		j := newJoiner(JoinConfig{Address: founder.address, Dial: c.net.Dialer("joiner:1"), Token: newToken(t, founder.creds, chain.AllRoles)})
		for head, wait := range map[string]time.Duration{"\x00\x01\x00\x00": 0, "\x00\x00\x00\x10": requestTimeout} {
			conn, err := j.connect(t.Context())
			require.NoError(t, err)
			start := time.Now()
			_, err = io.WriteString(conn, head)
			require.NoError(t, err)
			reply, _ := io.ReadAll(conn)
			require.Empty(t, reply)
			require.Equal(t, wait, time.Since(start))
			conn.Close()
		}
	})
}

func TestJoinLogsASeedThatDoesNotRespond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		founder := c.start(found(t))
		defer c.net.Listen("paused:1").Close()
		ctx, cancel := context.WithTimeout(t.Context(), joinTimeout/2)
		defer cancel()
		var log bytes.Buffer
		_, err := Join(ctx, JoinConfig{
			Address: "paused:1", Dial: c.net.Dialer("joiner:1"), Token: newToken(t, founder.creds, chain.AllRoles), Roles: chain.RoleStore,
			Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Contains(t, log.String(), "no response")
	})
}

func TestJoinAdvisesOnlyIfNoNodeReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		founder := c.start(found(t))
		token := newToken(t, founder.creds, chain.AllRoles)
		logOf := func(at *node, cfg JoinConfig) string {
			var log bytes.Buffer
			cfg.Roles, cfg.Logger = chain.RoleStore, slog.New(slog.NewTextHandler(&log, nil))
			_, err := c.join(at, cfg)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Contains(t, log.String(), "cannot join yet")
			return log.String()
		}
		insecure := c.startAs(transport.Peer{Node: chain.NodeID{9}, Roles: chain.AllRoles}, nil)
		require.Contains(t, logOf(insecure, JoinConfig{Token: token}), "--insecure-dev")
		require.Contains(t, logOf(founder, JoinConfig{Insecure: true}), "--insecure-dev")
		withoutMap := c.start(issued(t, founder.creds, 2, chain.RoleStore, time.Now()))
		require.NotContains(t, logOf(withoutMap, JoinConfig{Token: token}), "advice")
	})
}

func TestTheLargestWelcomeIsForwarded(t *testing.T) {
	longtest.Skip(t)
	require.Less(t, len(mapcodec.Encode(nil, maptest.New(testCluster(), maptest.Stores)))*4/3, maxWelcome)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.padding = maxWelcome - len("secrets of s3api")
		founder := c.start(found(t))
		store := c.start(issued(t, founder.creds, 1, chain.RoleStore, time.Now()))
		c.publish(1, founder)
		joined, err := c.join(store, JoinConfig{Token: newToken(t, founder.creds, chain.AllRoles), Roles: chain.RoleGateway})
		require.NoError(t, err)
		require.Equal(t, maxWelcome, len(joined.Welcome))
	})
}
