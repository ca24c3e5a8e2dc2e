package mcclient

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/chain/transport/retry"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli/serve"
)

const probeTimeout = 10 * time.Second

// probe requests one of MinIO's health paths, which need no keys.
func (h *host) probe(name string) error {
	ctx, cancel := context.WithTimeout(h.ctx, probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, h.URL+"/minio/health/"+name, nil)
	if err != nil {
		return err
	}
	_, err = h.send(req)
	return err
}

func (c *client) readyCommand() *cobra.Command {
	var readOnly bool
	cmd := leaf("ready ALIAS", "Wait until a server is ready", 1, 1, func(args []string) error {
		name := strings.TrimSuffix(args[0], "/")
		h, err := c.findHost(name)
		switch {
		case err != nil:
			return err
		case h == nil && name == "local":
			return c.awaitReady(name, c.checkOwnServer)
		case h == nil:
			return noAlias(name)
		case readOnly:
			return c.awaitReady(name, func() error { return h.probe("cluster/read") })
		}
		return c.awaitReady(name, func() error { return h.probe("cluster") })
	})
	cmd.Flags().BoolVar(&readOnly, "cluster-read", false, "wait only until objects can be read")
	return cmd
}

// checkOwnServer runs `catena healthcheck`, which finds the server of this container whatever its S3 port and TLS are.
func (c *client) checkOwnServer() error {
	env := c.env
	env.Stdout = io.Discard
	check := serve.HealthcheckCommand(env)
	check.SilenceUsage, check.SilenceErrors = true, true
	check.SetArgs([]string{})
	return check.ExecuteContext(c.ctx)
}

func (c *client) awaitReady(name string, check func() error) error {
	for attempt := 0; ; attempt++ {
		err := check()
		if err == nil {
			return c.report(nil, fmt.Sprintf("The cluster '%s' is ready", name), object{"alias": name, "healthy": true})
		}
		if attempt%5 == 0 {
			c.print(fmt.Sprintf("The cluster '%s' is not ready: %v", name, err), object{"alias": name, "healthy": false, "error": err.Error()})
		}
		err = retry.Sleep(c.ctx, time.Second)
		if err != nil {
			return err
		}
	}
}

func (c *client) pingCommand() *cobra.Command {
	var count, maxErrors, interval int
	var untilAlive bool
	cmd := c.onHost("ping ALIAS", "Check whether a server answers; the last answer decides the exit code", 1, 1, func(h *host, _ []string) error {
		for n, failures := 1, 0; ; n++ {
			err := h.probe("live")
			state := "ok"
			if err != nil {
				state = "failed"
				failures++
			} else {
				failures = 0
			}
			c.print(fmt.Sprintf("%3d: %s   status=%s", n, h.URL, state), object{"counter": n, "alive": err == nil})
			if n == count || err == nil && untilAlive || err != nil && failures == maxErrors {
				return err
			}
			err = retry.Sleep(c.ctx, time.Duration(interval)*time.Second)
			if err != nil {
				return err
			}
		}
	})
	cmd.Flags().IntVarP(&count, "count", "c", 0, "stop after this many requests")
	cmd.Flags().IntVarP(&maxErrors, "error-count", "e", 0, "stop after this many failures in a row")
	cmd.Flags().IntVarP(&interval, "interval", "i", 1, "the seconds between requests")
	cmd.Flags().BoolVarP(&untilAlive, "exit", "x", false, "stop at the first answer")
	return cmd
}

func (c *client) infoCommand() *cobra.Command {
	return c.onHost("info ALIAS", "Show the servers and their drives", 1, 1, func(h *host, _ []string) error {
		var info struct {
			Servers []struct{ Endpoint, State, Version string }
			Backend struct{ OnlineDisks, OfflineDisks int }
		}
		raw, err := h.adminBoth(request{route: "GET info"}, &info)
		var text string
		for _, s := range info.Servers {
			text += fmt.Sprintf("●  %s\n   State: %s\n   Version: %s\n\n", s.Endpoint, s.State, s.Version)
		}
		text += fmt.Sprintf("%s online, %s offline", phrase.CountOf(info.Backend.OnlineDisks, "drive"), phrase.CountOf(info.Backend.OfflineDisks, "drive"))
		return c.report(err, text, object{"info": raw})
	})
}
