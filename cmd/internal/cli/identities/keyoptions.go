package identities

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/password"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/iamclient"
)

const keyPolicyHelp = "A key with a policy can do only what both the policy and its owner may. So can its sessions, its presigned URLs and the keys that it creates."

func addKeyCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "add USER", Short: "Add an access key, and print the pair", Long: keyPolicyHelp,
		Example: "  catena key add backup --name nightly --expires 90d --policy-file upload-only.json",
	}
	c.Flags().String("id", "", "the access key's `id`, which must be unique in the cluster (default: generated)")
	addKeyFlags(c)
	return ownerCommand(env, c, func(ctx context.Context, x *iamCall, owner string) error {
		spec, err := x.readKeyFlags(c)
		if err != nil {
			return err
		}
		x.warnOfWeakSecret(spec.Secret, spec.ID, owner)
		return addKey(ctx, x, owner, spec)
	})
}

func updateKeyCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "update [USER] KEY", Short: "Change the secret, expiry, policy or name of an access key",
		Long: "A new secret stops the key's sessions and presigned URLs. A disabled key stays disabled.",
	}
	addKeyFlags(c)
	return oneKeyCommand(env, c, func(ctx context.Context, x *iamCall, id string) error {
		spec, err := x.readKeyFlags(c)
		if err != nil {
			return err
		}
		if spec == (iamclient.KeySpec{}) {
			return cli.Usage(errors.New("want at least one of --secret-file, --expires, --policy-file, --name and --description"))
		}
		spec.ID = id
		x.warnOfWeakSecret(spec.Secret, id)
		_, err = x.users.UpdateKey(ctx, iamclient.Root, spec, false)
		return err
	}, "updated")
}

func addKeyFlags(c *cobra.Command) {
	c.Flags().String("secret-file", "", "a `file` with the secret to set, of 8 to 128 characters; may be /dev/stdin")
	c.Flags().String("expires", "", "`when` the key stops working: a duration such as 90d, or a time such as 2030-03-04T12:00:00Z")
	c.Flags().String("policy-file", "", "a `file` with a policy that limits the key")
	c.Flags().String("name", "", "a `name` that lists show")
	c.Flags().String("description", "", "a `text` about the key's purpose")
}

// readKeyFlags refuses empty values and files, because an unset shell variable must not result in a key without limits.
func (x *iamCall) readKeyFlags(c *cobra.Command) (spec iamclient.KeySpec, err error) {
	get := func(name string, read func(string) (string, error)) (value string) {
		if err != nil || !c.Flags().Changed(name) {
			return ""
		}
		if value = c.Flag(name).Value.String(); value != "" && read != nil {
			value, err = read(value)
		}
		if err == nil && value == "" {
			err = cli.Usage(fmt.Errorf("--%s is empty", name))
		}
		return value
	}
	readPolicy := func(file string) (string, error) { return x.readPolicy(c.Context(), file) }
	spec = iamclient.KeySpec{
		ID: get("id", nil), Secret: get("secret-file", x.readSecret), Policy: get("policy-file", readPolicy),
		Name: get("name", nil), Description: get("description", nil),
	}
	if text := get("expires", nil); text != "" {
		spec.Expires, err = parseExpiry(text)
	}
	return spec, err
}

func (x *iamCall) readSecret(file string) (string, error) {
	file, err := x.env.Path(file)
	if err != nil {
		return "", err
	}
	text, err := input.ReadText(file)
	return strings.TrimSpace(text), err
}

func (x *iamCall) warnOfWeakSecret(secret string, names ...string) {
	if secret != "" && password.IsWeak(secret, names...) {
		x.env.Warn("the secret is easy to guess. " + password.Advice)
	}
}

func parseExpiry(text string) (time.Time, error) {
	if d, err := input.ParseDuration(text); err == nil {
		return time.Now().Add(d), nil
	}
	t, err := input.ParseTime(text)
	if err != nil {
		return t, cli.Usage(fmt.Errorf("--expires is neither a duration such as 90d nor a time: %w", err))
	}
	return t, nil
}

// keyNotes describes the options of a key.
func keyNotes(k iamclient.Key) (notes []string) {
	if k.Name != "" {
		notes = append(notes, strconv.Quote(k.Name))
	}
	if k.Policy != "" || len(k.Inherited) > 0 {
		notes = append(notes, "limited by a policy")
	}
	if k.Expires.After(time.Now()) {
		notes = append(notes, "expires "+k.Expires.Format(time.RFC3339))
	} else if !k.Expires.IsZero() {
		notes = append(notes, "expired "+k.Expires.Format(time.RFC3339))
	}
	if k.Lapses.After(time.Now()) {
		notes = append(notes, "lapses "+k.Lapses.Format(time.RFC3339))
	} else if !k.Lapses.IsZero() {
		notes = append(notes, "lapsed "+k.Lapses.Format(time.RFC3339))
	}
	if !k.LastUsed.IsZero() {
		notes = append(notes, "last used "+k.LastUsed.Format(time.RFC3339))
	}
	return notes
}
