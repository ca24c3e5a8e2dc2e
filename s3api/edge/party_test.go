package edge

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/sigv4"
)

// presignedRequest returns a request for a presigned URL, and the same with its signature in upper case.
func presignedRequest(method, target, body string) [2]string {
	signer := sigv4.Signer{AccessKey: testKey, SecretKey: testSecret, Time: time.Now()}
	url := signer.Presign(sigv4.Unsigned{Method: method, Target: target, Host: host}, time.Hour)
	_, signature, _ := strings.Cut(url, "X-Amz-Signature=")
	request := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", method, url, host, len(body), body)
	return [2]string{request, strings.Replace(request, signature[:64], strings.ToUpper(signature[:64]), 1)}
}

func floodAddress(i int) string { return fmt.Sprintf("10.0.%d.%d", i/250, i%250+1) }

func TestAPresignedURLHasTwoParties(t *testing.T) {
	var end chan struct{}
	seen := make(chan netip.Prefix, 1)
	wait := func(_ context.Context, req *Request) (*Response, error) {
		seen <- req.party()
		<-end
		return &Response{}, nil
	}
	inBubble(t, Config{Handler: wait}, func(t *testing.T, p *pipes, srv *Server) {
		end = make(chan struct{})
		partiesOf := func(requests [2]string) int {
			found := map[netip.Prefix]bool{}
			for i := range 10 {
				uploader{t: t, p: p}.begin(1, floodAddress(i), requests[i%2])
				found[<-seen] = true
			}
			return len(found)
		}
		listing, download := partiesOf(presignedRequest("GET", "/bkt?max-keys=1", "")), partiesOf(presignedRequest("GET", "/bkt/k", ""))
		deletion := partiesOf(presignedRequest("DELETE", "/bkt/k", ""))
		close(end)
		time.Sleep(time.Second)
		synctest.Wait()
		require.Equal(t, [3]int{2, 10, 2}, [3]int{listing, download, deletion})
		require.Empty(t, srv.parties.urls)
	})
}

// Hundreds of addresses with one upload each made the backlog too long. The server refused only a client with many.
func TestTheBacklogRefusesALeakedURL(t *testing.T) {
	withUploader(t, func(u uploader) {
		leaked := presignedRequest("PUT", "/bkt/disk", strings.Repeat("x", longBody))
		for i := range maxBacklog {
			u.begin(1, floodAddress(i), leaked[0])
			if i == 0 {
				u.begin(1, modest, leaked[0]) // the owner of the URL must not be charged for its later users
			}
		}
		u.begin(2*minBacklog, modest, putOf("disk", longBody))
		time.Sleep(backlogAge)
		require.Equal(u.t, 200, u.status(modest, longBody))
		u.begin(1, floodAddress(maxBacklog), leaked[0])
		require.Equal(u.t, 1, u.seen.get(UploadRefused))
	})
}
