package identities

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// SignInCommand returns `catena sign-in`.
func SignInCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "test NAME", Short: "Try each step of a person's sign-in at each provider", Args: cli.WantArgs(1, 1),
		Long: "The command changes nothing. Without a password or a token, it skips that step. With one, run it on the server's host or use TLS.\n" +
			"The exit code is 0 if a sign-in would succeed as far as it was tested, 4 if none would, and 1 or 2 if there is no answer.",
		Example: "  catena sign-in test ann --password-stdin",
	}
	c.Flags().Bool("password-stdin", false, "read the password for LDAP from standard input; a terminal does not show it")
	c.Flags().String("token-file", "", "a `file` with an ID token from OpenID")
	test := accessCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		in, err := x.readSignIn(c, args[0])
		if err != nil {
			return err
		}
		return x.testSignIn(ctx, in)
	})
	return parentCommand("sign-in", "Test how people sign in through LDAP or OpenID", test)
}

// readSignIn refuses empty secrets, because the server would skip their steps.
func (x *iamCall) readSignIn(c *cobra.Command, name string) (in adminapi.SignInTestRequest, err error) {
	in.Name = name
	hasPassword, hasToken := c.Flag("password-stdin").Value.String() == "true", c.Flags().Changed("token-file")
	if hasPassword || hasToken {
		if err := x.warnWithoutTLS("the password or token"); err != nil {
			return in, err
		}
	}
	if hasToken {
		in.Token, err = x.readSecret(c.Flag("token-file").Value.String())
		if err == nil && in.Token == "" {
			err = cli.Usage(errors.New("--token-file is empty"))
		}
	}
	if hasPassword && err == nil {
		in.Password, _, err = readPassword(x.env, "Password")
		if err == nil && in.Password == "" {
			err = cli.Usage(errors.New("the password is empty"))
		}
	}
	return in, err
}

func (x *iamCall) testSignIn(ctx context.Context, in adminapi.SignInTestRequest) error {
	var result struct {
		adminapi.SignInTestResponse
		Succeeds bool `json:"succeeds"`
	}
	err := x.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		result.SignInTestResponse, err = adminapi.OpSignInTest.Call(ctx, cl, in)
		return err
	})
	if err != nil {
		return err
	}
	var sections []string
	for _, test := range result.Providers {
		verdict, succeeds := signInVerdict(test)
		result.Succeeds = result.Succeeds || succeeds
		sections = append(sections, test.Provider+"\n"+formatSteps(test.Steps)+verdict+"\n")
	}
	if err := x.Print(result, strings.Join(sections, "\n")); err != nil || result.Succeeds {
		return err
	}
	return cli.ErrDenied
}

func signInVerdict(test adminapi.SignInTest) (text string, succeeds bool) {
	var skipped []string
	for _, step := range test.Steps {
		if step.Result == adminapi.StepSkipped {
			skipped = append(skipped, step.Name)
		} else if step.Result != adminapi.StepOK {
			return fmt.Sprintf("A sign-in at %s fails at this step: %s.", test.Provider, step.Name), false
		}
	}
	if len(skipped) > 0 {
		return fmt.Sprintf("A sign-in at %s would succeed as far as it was tested. Skipped: %s.", test.Provider, strings.Join(skipped, ", ")), true
	}
	return fmt.Sprintf("A sign-in at %s would succeed.", test.Provider), true
}

func formatSteps(steps []adminapi.SignInStep) (text string) {
	for _, step := range steps {
		text += fmt.Sprintf("  %-8s %s\n", step.Result, step.Name)
		for _, line := range step.Lines {
			text += fmt.Sprintf("  %-8s   %s\n", "", phrase.Printable(line, ""))
		}
	}
	return text
}
