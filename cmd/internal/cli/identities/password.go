package identities

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
)

func passwordCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "password NAME", Short: "Set the password with which a user signs in to the console", Args: cli.WantArgs(1, 1),
		Long: "The command asks for it twice, or reads the first line of standard input. It refuses one that is easy to guess. Name and\n" +
			"password are also a key for S3. A new password ends the sign-ins and links of the old one, and enables a disabled one.\n" +
			"`catena secrets replace admin-credentials` changes the administrator's.",
		Example: "  catena user password ann\n  catena user password ann <file",
	}
	mayChange := c.Flags().Bool("may-change", true, "with a first password, allow the user to change it")
	return iamCommand(env, c, func(ctx context.Context, x *iamCall, args []string) error {
		return x.setPassword(ctx, iamclient.Identity{Kind: iamclient.User, Name: args[0]}, *mayChange)
	})
}

func (x *iamCall) setPassword(ctx context.Context, id iamclient.Identity, mayChange bool) error {
	user, err := x.users.Show(ctx, id)
	if err != nil {
		return err
	}
	if err := iamclient.CheckPasswordOwner(user); err != nil {
		return err
	}
	secret, err := x.readNewPassword(user.Name)
	if err != nil {
		return err
	}
	// The policy comes first, because a second run would take the password for an old one, and add none.
	_, hasPassword := user.Password()
	hasPolicy := slices.ContainsFunc(user.Inline, func(p iamclient.InlinePolicy) bool { return p.Name == iamclient.OwnPassword })
	if mayChange && !hasPassword && !hasPolicy {
		if err := x.users.PutInlinePolicy(ctx, id, iamclient.OwnPassword, iamclient.OwnPasswordDocument); err != nil {
			return err
		}
	}
	note := ""
	if user.Disabled {
		note = ", who cannot sign in until `catena user enable " + user.Name + "`"
	}
	return x.confirm(x.users.SetPassword(ctx, user, secret), "set the password of %s%s", user.Name, note)
}

// readNewPassword returns a password that a user may have. A terminal does not show it, so it must be typed twice there.
func (x *iamCall) readNewPassword(user string) (string, error) {
	if err := x.warnWithoutTLS("the password"); err != nil {
		return "", err
	}
	secret, isTyped, err := readPassword(x.env, "New password for "+user)
	if err != nil {
		return "", err
	}
	if err := iamclient.CheckPassword(user, secret); err != nil {
		return "", cli.Usage(err)
	}
	if !isTyped {
		return secret, nil
	}
	repeated, _, err := readPassword(x.env, "Repeat it")
	if err == nil && repeated != secret {
		err = cli.Usage(errors.New("the two passwords differ, so nothing was changed"))
	}
	return secret, err
}

// warnWithoutTLS warns if a secret is about to cross the network unencrypted.
func (x *iamCall) warnWithoutTLS(what string) error {
	client, err := x.flags.Client()
	if err == nil && client.TLS == nil && !adminapi.IsLocal(adminapi.HostOnly(client.Addr)) {
		x.env.Warn(what + " goes to " + client.Addr + " without TLS")
	}
	return err
}

// readPassword returns the first line of standard input, and whether that is a terminal. It keeps spaces, which can be part of
// a password.
func readPassword(env cli.Env, prompt string) (password string, isTyped bool, err error) {
	if env.Stdin == nil {
		return "", false, nil
	}
	if f, ok := env.Stdin.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprint(env.Stderr, prompt+": ")
		typed, err := term.ReadPassword(int(f.Fd()))
		fmt.Fprintln(env.Stderr)
		return string(typed), true, err
	}
	lines := bufio.NewScanner(env.Stdin)
	lines.Scan()
	return lines.Text(), false, lines.Err()
}
