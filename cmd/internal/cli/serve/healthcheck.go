package serve

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// health is the result of `catena healthcheck --json`.
type health struct {
	Ready  bool   `json:"ready"`
	Reason string `json:"reason,omitempty"`
}

func HealthcheckCommand(env cli.Env) *cobra.Command {
	var s *cli.Settings
	var out *cli.Output
	var timeout time.Duration
	c := &cobra.Command{
		Use: "healthcheck", Short: "Check whether the server is ready, for container images",
		Long: "Request /readyz from the admin listener, with or without TLS. If the server has an --admin address, this command needs\n" +
			"the same: as a flag, in the environment or in the file. The exit code is 0 if the server is ready, and 1 if not.",
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			l, err := s.Load(nil)
			if err != nil {
				return cli.Usage(err)
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			err = adminapi.Check(ctx, cli.AdminAddress(ctx, l))
			if errors.Is(err, syscall.ECONNREFUSED) {
				err = fmt.Errorf("%w: the server does not run, or has another --admin address", err)
			}
			if err != nil {
				return errors.Join(fmt.Errorf("not ready: %w", err), out.Print(health{Reason: err.Error()}, ""))
			}
			return out.Print(health{Ready: true}, "ready\n")
		},
	}
	s, out = addHealthcheckSettings(c, env), cli.AddOutput(c, env)
	s.WithoutSecret = true
	c.Flags().DurationVar(&timeout, "timeout", 5*time.Second, "how long to wait for the response")
	return c
}
