package s3api

import (
	"bufio"
	"context"
	"io"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"catena/s3api/body"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"

	"github.com/stretchr/testify/require"
)

// A few clients that sent documents kept all processors busy, and large uploads took seconds. With 1,200 connections,
// one of them delayed the listings of all others.
func TestDocumentsAreDecodedInTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDocuments(2)
		const busy, other = "192.0.2.1", "192.0.2.9"
		request := func(ip string, b *body.Reader) *edge.Request {
			return &edge.Request{Body: b, RemoteIP: netip.MustParseAddr(ip)}
		}
		end, err := d.turns.Acquire(t.Context(), request(busy, nil))
		require.NoError(t, err)
		decoded := make(chan string, 3)
		var all sync.WaitGroup
		defer all.Wait()
		decode := func(ip, text string) {
			all.Go(func() {
				_, err := decodeBody(t.Context(), d, request(ip, body.Bytes([]byte(text))), func(r io.Reader) (string, error) {
					b := make([]byte, 4)
					_, err := r.Read(b)
					decoded <- string(b)
					time.Sleep(time.Second)
					return "", err
				})
				require.NoError(t, err)
			})
			synctest.Wait()
		}
		decode(busy, "<a/>")
		decode(busy, "<b/>")
		decode(other, "<c/>")
		require.Empty(t, decoded)
		end()
		require.Equal(t, "<a/>", <-decoded)
		require.Equal(t, "<c/>", <-decoded, "networks take turns")
		require.Equal(t, "<b/>", <-decoded)
	})
}

// A document must not keep others waiting while its client sends it.
func TestNoTurnWhileADocumentArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDocuments(2)
		arrives, client := io.Pipe()
		slow := &edge.Request{Body: body.New(arrives, body.Spec{Length: 8})}
		go func() {
			doc, err := decodeBody(t.Context(), d, slow, func(r io.Reader) (string, error) {
				b, err := io.ReadAll(r)
				return string(b), err
			})
			require.NoError(t, err)
			require.Equal(t, "<a></a>\n", doc)
		}()
		io.WriteString(client, "<a>")
		synctest.Wait()
		end, err := d.turns.Acquire(t.Context(), &edge.Request{})
		require.NoError(t, err)
		end()
		io.WriteString(client, "</a>\n")
		client.Close()
		synctest.Wait()
	})
}

// Each piece waits for the listings of all other networks. In pieces of 4 KiB, a completion of 10,000 parts took 13 s.
func TestDocumentsAreDecodedInLargePieces(t *testing.T) {
	d := newDocuments(2)
	in := &countedReader{Reader: strings.NewReader(strings.Repeat("x", 512<<10))}
	_, err := decodeBody(t.Context(), d, &edge.Request{Body: body.New(in, body.Spec{Length: 512 << 10})}, func(r io.Reader) (n int, err error) {
		for in := bufio.NewReader(r); err == nil; n++ { // like the XML decoder
			_, err = in.ReadByte()
		}
		return n, nil
	})
	require.NoError(t, err)
	require.LessOrEqual(t, in.reads, 512<<10/maxPiece+1)
}

// Regression: a short listing waited for the turns of all long ones of its network.
func TestAShortListingNeedsNoTurn(t *testing.T) {
	d := newDocuments(2)
	req := &edge.Request{Request: &route.Request{}}
	end, err := d.turns.Acquire(t.Context(), req)
	require.NoError(t, err)
	defer end()
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so a wait for the turn fails
	list := func(key string) error {
		page := objects.Page{Objects: slices.Repeat([]objects.Listed{{Key: key}}, 20)}
		entries := slices.Repeat([]s3xml.Object{{Key: key}}, 20)
		_, err := d.listingXML(ctx, req, &s3xml.ListObjectsV2{Objects: entries}, pageSize(req, page))
		return err
	}
	require.NoError(t, list(strings.Repeat("x", 1000)))
	require.ErrorIs(t, list(strings.Repeat(`"`, 1000)), context.Canceled, "escaping makes it long")
}

// Regression: the server hashed all 4 MiB of each document that it had refused at its first element.
func TestALongMalformedDocumentIsNotHashed(t *testing.T) {
	d := newDocuments(2)
	for size, want := range map[int]s3err.Code{100 << 10: s3err.BadDigest, 4 << 20: s3err.MalformedXML} {
		in := strings.NewReader(`<Tagging a="">` + strings.Repeat(" ", size))
		req := &edge.Request{Body: body.New(in, body.Spec{Length: in.Size(), MD5: make([]byte, 16)})}
		_, err := decodeBody(t.Context(), d, req, s3xml.DecodeTagging)
		require.Equal(t, want, s3err.From(err).Code)
		require.Less(t, int(in.Size())-in.Len(), 256<<10)
	}
}

type countedReader struct {
	io.Reader
	reads int
}

func (c *countedReader) Read(p []byte) (int, error) {
	c.reads++
	return c.Reader.Read(p)
}
