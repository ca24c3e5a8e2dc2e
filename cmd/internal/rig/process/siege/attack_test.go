package siege

import (
	"bufio"
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// run lets a few connections of an attack misuse a server in memory for some time
// of a bubble. Each connection is served by serve and then read to its end.
func run(t *testing.T, name string, d time.Duration, serve func(net.Conn, *bufio.Reader)) Report {
	a, err := Find(name)
	require.NoError(t, err)
	a.Connections = 3
	leaked, err := url.Parse("http://s3:9000/leaked/large?X-Amz-Signature=0")
	require.NoError(t, err)
	target := Target{S3: "s3:9000", Admin: "admin:9001", AccessKey: "a", SecretKey: "s", Bucket: "leaked", GetURL: leaked, PutURL: leaked, ListURL: leaked}
	target.Dial = func(_ context.Context, addr string) (net.Conn, error) {
		require.Equal(t, a.Admin, addr == target.Admin)
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			r := bufio.NewReader(server)
			serve(server, r)
			_, _ = io.Copy(io.Discard, r)
		}()
		return client, nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return a.Run(ctx, target)
}

// refuse answers a request once it is read.
func refuse(t *testing.T, check func(*http.Request, []byte)) func(net.Conn, *bufio.Reader) {
	return func(c net.Conn, r *bufio.Reader) {
		req, err := http.ReadRequest(r)
		if err != nil {
			return // the attack's time is over
		}
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return
		}
		check(req, body)
		_, _ = io.WriteString(c, "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
	}
}

func TestHoldersKeepTheirConnections(t *testing.T) {
	for _, a := range holders() {
		t.Run(a.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := run(t, a.Name, time.Minute, func(c net.Conn, r *bufio.Reader) {
					if a.Name != "silent" && a.Name != "slow-head" {
						refuse(t, func(*http.Request, []byte) {})(c, r)
					}
				})
				require.Equal(t, 3, r.Opened)
				require.Zero(t, r.Failed)
			})
		})
	}
}

// A place in the crowd is taken again after the pause.
func TestAClosedConnectionIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := run(t, "silent", 25*time.Second, func(c net.Conn, _ *bufio.Reader) { c.Close() })
		require.Equal(t, 9, r.Opened)
		require.NoError(t, Attack{Connections: 9}.CheckTested(r))
		require.ErrorContains(t, Attack{Connections: 10}.CheckTested(r), "too short")
	})
}

func TestRefusedAttacksTestNothing(t *testing.T) {
	// check runs an attack against a server that answers each request head with an error.
	check := func(a Attack, status int, code string) (err error) {
		synctest.Test(t, func(t *testing.T) {
			a.Connections = 3
			err = a.CheckTested(run(t, a.Name, 5*time.Second, func(c net.Conn, r *bufio.Reader) {
				_, _ = http.ReadRequest(r)
				body := "<Error><Code>" + code + "</Code></Error>"
				_, _ = fmt.Fprintf(c, "HTTP/1.1 %d Error\r\nContent-Length: %d\r\n\r\n%s", status, len(body), body)
			}))
		})
		return err
	}
	for _, a := range append(uploads(), readers()[0], listings()[0]) {
		require.ErrorContains(t, check(a, 400, "InvalidRequest"), "refused with 400", a.Name)
		require.NoError(t, check(a, 503, "SlowDown"))
	}
	for _, a := range uploads() {
		require.NoError(t, check(a, 400, "RequestTimeout"))
	}
	require.NoError(t, check(documents()[0], 400, "MalformedXML"))
}

func TestSlowHeadNeverEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run(t, "slow-head", time.Minute, func(_ net.Conn, r *bufio.Reader) {
			line, err := r.ReadString('\n')
			require.NoError(t, err)
			require.Equal(t, "GET / HTTP/1.1\r\n", line)
			_, err = http.ReadRequest(r)
			require.Error(t, err)
		})
	})
}

func TestSlowUploadSendsAByteInTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run(t, "slow-upload", time.Minute, func(_ net.Conn, r *bufio.Reader) {
			req, err := http.ReadRequest(r)
			require.NoError(t, err)
			require.EqualValues(t, 64<<20, req.ContentLength)
			n, err := io.Copy(io.Discard, req.Body)
			require.Error(t, err)
			require.EqualValues(t, 6, n)
		})
	})
}

func TestSteadyUploadKeepsItsPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run(t, "steady-upload", 10500*time.Millisecond, func(_ net.Conn, r *bufio.Reader) {
			req, err := http.ReadRequest(r)
			require.NoError(t, err)
			n, err := io.Copy(io.Discard, req.Body)
			require.Error(t, err)
			require.EqualValues(t, 10*18<<10, n)
		})
	})
}

func TestBriskUploadIsNotSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run(t, "brisk-upload", 10050*time.Millisecond, func(_ net.Conn, r *bufio.Reader) {
			req, err := http.ReadRequest(r)
			require.NoError(t, err)
			n, _ := io.Copy(io.Discard, req.Body)
			require.EqualValues(t, 100*14<<10, n, "bytes of payload")
		})
	})
}

func TestGreedyUploadAnnouncesMuchAndSendsLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run(t, "greedy-upload", 10500*time.Millisecond, func(_ net.Conn, r *bufio.Reader) {
			req, err := http.ReadRequest(r)
			require.NoError(t, err)
			require.EqualValues(t, 5<<30, req.ContentLength)
			n, err := io.Copy(io.Discard, req.Body)
			require.Error(t, err)
			require.EqualValues(t, 300<<10+10*3<<9, n)
		})
	})
}

func TestHeldUploadNeverSendsTheLastBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run(t, "held-upload", time.Minute, func(_ net.Conn, r *bufio.Reader) {
			req, err := http.ReadRequest(r)
			require.NoError(t, err)
			n, err := io.Copy(io.Discard, req.Body)
			require.Error(t, err)
			require.EqualValues(t, req.ContentLength-2000+2, n)
		})
	})
}

func TestStuckReaderReadsOnlyTheStatus(t *testing.T) {
	for _, name := range []string{"stuck-reader", "unread-listing"} {
		synctest.Test(t, func(t *testing.T) {
			run(t, name, time.Minute, func(c net.Conn, r *bufio.Reader) {
				_, err := http.ReadRequest(r)
				require.NoError(t, err)
				n, err := c.Write([]byte("HTTP/1.1 200 OK\r\n"))
				require.Error(t, err)
				require.Equal(t, len("HTTP/1.1 200"), n)
			})
		})
	}
}

func TestAbortedDownloadReadsOnlyTheBeginning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := run(t, "aborted-download", time.Second, func(c net.Conn, r *bufio.Reader) {
			if _, err := http.ReadRequest(r); err != nil {
				return // the attack's time is over
			}
			n, err := c.Write(append([]byte("HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n"), make([]byte, 1_000_000)...))
			require.Error(t, err)
			require.Less(t, n, 4<<10)
		})
		require.Greater(t, r.Answers[http.StatusOK], 100)
	})
}

func TestDocumentHasItsAttributes(t *testing.T) {
	body, digests := attributed()
	require.Less(t, len(body), 4<<20)
	require.Greater(t, len(body), 4_000_000)
	require.Equal(t, digestsOf(body), digests)
	d := xml.NewDecoder(bytes.NewReader(body))
	for attributes := 0; attributes == 0; {
		token, err := d.Token()
		require.NoError(t, err)
		if e, ok := token.(xml.StartElement); ok && e.Name.Local == "Object" {
			attributes = len(e.Attr)
			require.Equal(t, 380_000, attributes)
		}
	}
}

// Requests that are sent whole arrive whole, with a signature, and their answers
// are counted.
func TestWholeRequests(t *testing.T) {
	for name, length := range map[string]int{"xml-attributes": 4_180_000, "wrong-signature": 256 << 10, "wrong-digest": 256 << 10, "huge-head": 0, "listing": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := run(t, name, time.Second, refuse(t, func(req *http.Request, body []byte) {
					require.GreaterOrEqual(t, len(body), length)
					if length > 0 {
						require.Contains(t, req.Header.Get("Authorization"), "SignedHeaders=content-md5;host;x-amz-content-sha256;x-amz-date,")
						require.Equal(t, name != "wrong-digest", digestsOf(body).Get("Content-Md5") == req.Header.Get("Content-Md5"))
					}
				}))
				require.Positive(t, r.Answers[http.StatusForbidden])
			})
		})
	}
}

func TestHugeBodyIsOnlyAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := run(t, "huge-body", time.Second, func(c net.Conn, r *bufio.Reader) {
			req, err := http.ReadRequest(r)
			if err != nil {
				return // the attack's time is over
			}
			require.EqualValues(t, 1<<40, req.ContentLength)
			_, _ = io.WriteString(c, "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")
		})
		require.Positive(t, r.Answers[http.StatusBadRequest])
	})
}

func TestResetsFollowEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var served atomic.Int64
		r := run(t, "reset", time.Second, func(net.Conn, *bufio.Reader) { served.Add(1) })
		require.InDelta(t, 300, r.Opened, 5)
		require.EqualValues(t, served.Load(), r.Opened)
	})
}

func TestFindNamesWhatThereIs(t *testing.T) {
	_, err := Find("nothing")
	require.ErrorContains(t, err, "slow-upload")
}
