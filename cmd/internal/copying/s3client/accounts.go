package s3client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/minio/sealed"
)

// maxExport limits the size of an export. The identities of one account may have 64 MiB.
const maxExport = 1 << 30

var errNoExport = errors.New("the response is no export of a Catena")

// session has temporary keys of an account's root.
type session struct {
	keys    protocol.Keys
	renewAt time.Time
}

// fetchExport makes one attempt to read an export.
func fetchExport[T any](ctx context.Context, c *Client, kind protocol.Export, name string) (out T, err error) {
	query := url.Values{protocol.ExportParam: {string(kind)}}
	if name != "" {
		query.Set(protocol.NameParam, name)
	}
	res, err := c.Send(ctx, Request{Query: query})
	if err != nil {
		return out, err
	}
	defer res.Body.Close()
	if res.Header.Get("Content-Type") != protocol.ExportType {
		return out, errNoExport
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxExport))
	if err != nil {
		return out, err
	}
	if kind == protocol.ExportIdentities || kind == protocol.ExportSession || kind == protocol.ExportTargets {
		body, err = sealed.Open(c.Keys().Secret, body)
		if err != nil {
			return out, err
		}
	}
	if json.Unmarshal(body, &out) != nil {
		return out, errors.New("the export is not valid JSON") // the cause may quote a secret
	}
	return out, nil
}

// readExport repeats a request until it has a whole export.
func readExport[T any](ctx context.Context, c *Client, kind protocol.Export, name string) (out T, err error) {
	err = retry.Do(ctx, c.RetryFor, IsTemporary, func() error {
		out, err = fetchExport[T](ctx, c, kind, name)
		return err
	})
	return out, err
}

// findAccounts asks for the buckets of all accounts. It also asks a server without a known name, because a proxy may hide that.
func (c *Client) findAccounts(ctx context.Context) error {
	c.isCatena = strings.HasPrefix(strings.ToLower(c.serverName()), "catena")
	if c.isMinIO() || c.isSeaweed() || c.isAmazon() {
		return nil
	}
	isTemporary := func(err error) bool { return IsTemporary(err) && !errors.Is(err, errNoExport) }
	var all protocol.Buckets
	err := retry.Do(ctx, min(c.RetryFor, connectTime), isTemporary, func() (err error) {
		all, err = fetchExport[protocol.Buckets](ctx, c, protocol.ExportBuckets, "")
		return err
	})
	switch {
	case err == nil:
		c.isCatena, c.exportsAccounts = true, true
		c.remember(all)
	case AsError(err).Code == protocol.CodeNotFirstRoot:
		c.isCatena = true
	case c.isCatena && isTemporary(err):
		return fmt.Errorf("list the buckets of all accounts: %w", err)
	}
	return context.Cause(ctx)
}

// IsCatena reports whether the server is known to be a Catena.
func (c *Client) IsCatena() bool { return c.isCatena }

// ExportsAccounts reports whether the server is a Catena that shows all its accounts to these keys.
func (c *Client) ExportsAccounts() bool { return c.exportsAccounts }

// FirstAccount returns the canonical id of the first account at the last listing of buckets. It requires ExportsAccounts.
func (c *Client) FirstAccount() string { return c.listed.Load().first }

// Owner returns the account of a bucket. It returns zero for the account of the keys, and for a bucket that does not exist.
func (c *Client) Owner(ctx context.Context, bucket string) (protocol.Account, error) {
	if !c.exportsAccounts {
		return protocol.Account{}, nil
	}
	if b, ok := c.listed.Load().buckets[bucket]; ok {
		return b.Owner, nil
	}
	all, err := c.listBuckets(ctx)
	if err != nil {
		// The cause is not wrapped, because its status says nothing about the caller's bucket or object.
		return protocol.Account{}, fmt.Errorf("find the account of bucket %s: %v", bucket, err)
	}
	return c.remember(all).buckets[bucket].Owner, nil
}

// sessionOf returns keys with the rights of an account's root.
func (c *Client) sessionOf(ctx context.Context, account protocol.Account) (protocol.Keys, error) {
	if s, ok := c.sessions.Load(account.Canonical); ok && time.Now().Before(s.(session).renewAt) {
		return s.(session).keys, nil
	}
	keys, err := fetchExport[protocol.Keys](ctx, c, protocol.ExportSession, account.Canonical)
	if AsError(err).Status == http.StatusNotFound {
		_, _ = c.Buckets(ctx) // the next attempt must not use the removed account, or it lists again
	}
	if err != nil {
		return keys, fmt.Errorf("get keys for the account %s: %v", account.Name, err)
	}
	c.sessions.Store(account.Canonical, session{keys, time.Now().Add(protocol.SessionTime / 2)})
	return keys, nil
}

// Identities returns all accounts with their entities and secrets. It requires ExportsAccounts.
func (c *Client) Identities(ctx context.Context) (protocol.Identities, error) {
	return readExport[protocol.Identities](ctx, c, protocol.ExportIdentities, "")
}

// Targets returns the targets of events with their secrets. It requires ExportsAccounts. A release without events has none.
func (c *Client) Targets(ctx context.Context) ([]target.Target, error) {
	all, err := readExport[[]target.Target](ctx, c, protocol.ExportTargets, "")
	if AsError(err).Status == http.StatusNotImplemented {
		return nil, nil
	}
	return all, err
}

// OwnCounts returns what a Catena has counted for each bucket, independently of any listing: its versions and delete markers, and
// their bytes. It returns nil unless ExportsAccounts holds.
func (c *Client) OwnCounts(ctx context.Context) (map[string]adminapi.ProgressCount, error) {
	if !c.exportsAccounts {
		return nil, nil
	}
	names, err := c.Buckets(ctx)
	if err != nil {
		return nil, err
	}
	counts := map[string]adminapi.ProgressCount{}
	for _, name := range names {
		count, err := readExport[adminapi.ProgressCount](ctx, c, protocol.ExportCount, name)
		switch {
		case err == nil:
			counts[name] = count
		case AsError(err).Code != "NoSuchBucket":
			return nil, fmt.Errorf("read the %s's count of bucket %s: %w", c.Noun, name, err)
		}
	}
	return counts, nil
}
