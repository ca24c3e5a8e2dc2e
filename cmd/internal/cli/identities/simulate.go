package identities

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/policy"
)

type simulateFlags struct {
	who             identityFlags
	root, anonymous bool
	context         []string
}

func simulateCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "simulate ACTION [BUCKET[/KEY]]", Short: "Explain whether a request to S3 would be allowed", Args: cli.WantArgs(1, 2),
		Long: "The gateway decides as for a real request, with the current policies and bucket settings, but changes nothing.\n" +
			"Condition keys that come from the request, such as aws:SourceIp, are absent unless you give them with --context.\n" +
			"The exit code is 0 if the request would be allowed, 4 if it would be denied, and 1 or 2 if there is no answer.",
		Example: "  catena policy simulate s3:PutObject backups/config --user backup\n" +
			"  catena policy simulate s3:ListBucket site --anonymous --context aws:SourceIp=192.0.2.7",
	}
	f := &simulateFlags{who: addIdentityFlags(c, iamclient.User, iamclient.Role)}
	c.Flags().BoolVar(&f.root, "root", false, "simulate the root of the account")
	c.Flags().BoolVar(&f.anonymous, "anonymous", false, "simulate a request without a signature")
	c.Flags().StringArrayVar(&f.context, "context", nil, "a condition key as `KEY=VALUE`; several allowed")
	return iamCommand(env, c, f.run)
}

// simulation is the result of `catena policy simulate`.
type simulation struct {
	adminapi.SimulateRequest
	adminapi.Decision
	Allowed bool `json:"allowed"`
}

func (f *simulateFlags) run(ctx context.Context, x *iamCall, args []string) (err error) {
	var s simulation
	if s.SimulateRequest, err = f.request(args); err != nil {
		return cli.Usage(err)
	}
	if s.Principal, err = f.principal(ctx, x); err != nil {
		return err
	}
	err = x.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
		s.Decision, err = adminapi.OpSimulate.Call(ctx, cl, s.SimulateRequest)
		return err
	})
	if err != nil {
		return err
	}
	s.Allowed = s.Effect == policy.Allow.String()
	if err := x.Print(s, s.text()); err != nil || s.Allowed {
		return err
	}
	return cli.ErrDenied
}

func (f *simulateFlags) request(args []string) (adminapi.SimulateRequest, error) {
	in := adminapi.SimulateRequest{Action: args[0], Context: map[string][]string{}}
	if len(args) > 1 {
		in.Bucket, in.Key, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(args[1], "s3://"), "arn:aws:s3:::"), "/")
	}
	for _, pair := range f.context {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return in, fmt.Errorf("--context: want KEY=VALUE, got %q", pair)
		}
		in.Context[key] = append(in.Context[key], value)
	}
	return in, in.Validate()
}

// principal returns the ARN of the caller. It is empty for an anonymous one.
func (f *simulateFlags) principal(ctx context.Context, x *iamCall) (string, error) {
	switch ids, err := f.who.given(); {
	case err != nil:
		return "", err
	case len(ids) == 1 && !f.root && !f.anonymous:
		e, err := x.users.Find(ctx, ids[0])
		return e.ARN, err
	case len(ids) > 0 || f.root == f.anonymous:
		return "", cli.Usage(errors.New("want exactly one of --user, --role, --root and --anonymous"))
	case f.anonymous:
		return "", nil
	}
	return x.rootARN(ctx)
}

func (s simulation) text() string {
	verdict, verb := "denied by default", "may not"
	if s.Allowed {
		verdict, verb = "allowed", "may"
	} else if s.Effect == policy.ExplicitDeny.String() {
		verdict = "explicitly denied"
	}
	text := fmt.Sprintf("%s: %s %s perform %s", verdict, cmp.Or(s.Principal, "an anonymous client"), verb, s.Action)
	if s.Bucket != "" {
		text += " on " + s.Bucket
	}
	if s.Key != "" {
		text += "/" + s.Key
	}
	text += "\nreason:    " + s.Reason + "\n"
	if s.Policy != "" {
		text += "policy:    " + s.Policy + "\n"
	}
	if s.Sid != "" {
		text += fmt.Sprintf("statement: %d (Sid %q)\n", s.Statement, s.Sid)
	} else if s.Statement > 0 {
		text += fmt.Sprintf("statement: %d\n", s.Statement)
	}
	if s.BucketMissing {
		text += "note:      bucket " + s.Bucket + " does not exist\n"
	}
	return text
}
