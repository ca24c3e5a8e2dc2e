package siege

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// followArg makes the test binary call Follow, as the program of a siege does.
const followArg = "follow"

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == followArg {
		if err := Follow(os.Stdin, os.Stdout); err != nil {
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

func TestACrowdHasItsOwnProcess(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer server.Close()
	ctx, end := context.WithTimeout(t.Context(), time.Minute)
	defer end()
	sources := make(chan string, 1)
	go func() {
		for {
			c, err := server.Accept()
			if err != nil {
				return
			}
			host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
			select {
			case sources <- host:
			default:
				end() // the second connection
			}
			c.Close()
		}
	}()
	leaked := &url.URL{Scheme: "http", Host: server.Addr().String(), Path: "/leaked/large"}
	crowd := Crowd{Attack: "reset", Source: "127.0.0.2", Target: Target{S3: server.Addr().String(), GetURL: leaked, PutURL: leaked}}
	report, err := crowd.Run(ctx, os.Args[0], followArg)
	require.NoError(t, err)
	require.GreaterOrEqual(t, report.Tried, 2)
	require.Positive(t, report.Processor)
	require.Equal(t, "127.0.0.2", <-sources)
}

func TestACrowdWithAnUnknownAttack(t *testing.T) {
	order, err := json.Marshal(Crowd{Attack: "nothing"})
	require.NoError(t, err)
	require.ErrorContains(t, Follow(bytes.NewReader(order), io.Discard), `no attack "nothing"`)
}
