package replication

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
)

// sourceTimeout is how long pair waits for each answer of the source.
const sourceTimeout = 2 * time.Minute

type pairFlags struct {
	env                               cli.Env
	admin                             *cli.AdminFlags
	from, fromCA, ca, keep, bandwidth string
	accept                            adminapi.AcceptSource
	pairing                           adminapi.Pairing
	source                            adminapi.Client
}

func pairCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "pair --from ADDRESS --to URL", Short: "Make this Catena the standby of another one", Args: cli.NoArgs,
		Long: "Make this Catena a read-only standby. It gets all buckets of the source, also future ones, with their settings, and all\n" +
			"accounts, users, keys and policies. Whatever the source replaces or deletes is kept here for the time of --keep.\n\n" +
			"Run the command at the standby, so that the source never sees its admin credentials. The source gets a key that can only\n" +
			"replicate. The admin credentials of the source are in CATENA_SOURCE_ACCESS_KEY and CATENA_SOURCE_SECRET_KEY, or in the files\n" +
			"that CATENA_SOURCE_ACCESS_KEY_FILE and CATENA_SOURCE_SECRET_KEY_FILE name. The command does not store them.\n\n" +
			"To go back after a promotion, run it at the old site, after `catena secrets replace admin-credentials` there: the other site\n" +
			"knows the present ones. Only the differences are copied. Repeat it to change the address, the\n" +
			"bandwidth or the key. --json prints the source's response to POST /v1/site/pair." + cli.AdminHelp,
		Example: "  catena replicate pair --from https://site-a.example.com:9001 --to https://site-b.example.com:9000 --keep 30d",
	}
	f := &pairFlags{env: env, admin: cli.AddAdminFlags(c, env)}
	out, set := cli.AddOutput(c, env), c.Flags()
	set.StringVar(&f.from, "from", "", "the `address` or URL of the source's admin listener")
	set.StringVar(&f.fromCA, "from-ca", "", "PEM `file` with the certificates to trust for the source; implies https")
	set.StringVar(&f.pairing.Endpoint, "to", "", "the `URL` at which the source reaches the S3 API of this site")
	set.StringVar(&f.ca, "target-ca", "", "PEM `file` with certificates that the source is to trust for this site")
	set.StringVar(&f.keep, "keep", "30d", "the `time` for which this site keeps what the source replaces or deletes")
	set.StringVar(&f.bandwidth, "bandwidth", "", "the most to send in a second, a `size` like 10MiB")
	set.BoolVar(&f.accept.TakeOver, "take-over", false, "pair although this site has data, such as the old site of a migration, or a standby that the source has forgotten")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if f.from == "" || f.pairing.Endpoint == "" {
			return cli.WrongArgs(c)
		}
		if err := f.complete(); err != nil {
			return cli.Usage(err)
		}
		site, err := f.pair(c.Context())
		if err != nil {
			return err
		}
		return out.Print(site, "This site is the read-only standby of "+f.from+", and the first copy has started.\n"+formatNotes(f.notes())+
			"`catena replicate site` shows when it is complete.\n")
	}
	return c
}

// complete checks the flags, and adds them to the requests.
func (f *pairFlags) complete() (err error) {
	endpoint, bucket, err := rule.ParseURL(f.pairing.Endpoint)
	if err != nil || bucket != "" {
		return errors.New("--to: want a URL such as https://host:9000")
	}
	f.pairing.Endpoint = endpoint
	keep, err := input.ParseDuration(f.keep)
	if err != nil || keep < adminapi.MinKeep || keep > adminapi.MaxKeep {
		return errors.New("--keep: want a time between 1s and 100 years, such as 30d")
	}
	f.accept.KeepSeconds = int64((keep + time.Second - 1) / time.Second)
	if f.pairing.Bandwidth, err = parseBandwidth(f.bandwidth); err != nil {
		return err
	}
	if f.pairing.CA, err = readCA(f.env, f.ca); err != nil {
		return err
	}
	return f.findSource()
}

func (f *pairFlags) findSource() error {
	address, err := input.ParseAddress(f.from)
	if err != nil || address.Host == "" || address.Port == "" {
		return errors.New("--from: want the host and the port of the source's admin listener, such as https://host:9001")
	}
	f.source = adminapi.Client{Addr: net.JoinHostPort(address.Host, address.Port), Now: time.Now}
	if address.Scheme == "https" {
		f.source.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if f.fromCA != "" {
		path, err := f.env.Path(f.fromCA)
		if err != nil {
			return err
		}
		if f.source.TLS, err = cli.TrustOnly("from-ca", path); err != nil {
			return err
		}
	}
	if f.source.Access, err = f.env.ReadKey("CATENA_SOURCE_ACCESS_KEY", "source"); err != nil {
		return err
	}
	f.source.Secret, err = f.env.ReadKey("CATENA_SOURCE_SECRET_KEY", "source")
	return err
}

func callSource[In, Out any](ctx context.Context, f *pairFlags, op adminapi.Operation[In, Out], in In) (Out, error) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	out, err := op.Call(ctx, f.source, in)
	if err != nil {
		err = fmt.Errorf("the source at %s: %w", f.source.Addr, err)
	}
	return out, err
}

// pair asks both sites before it changes either.
func (f *pairFlags) pair(ctx context.Context) (adminapi.Site, error) {
	source, err := callSource(ctx, f, adminapi.OpSite, adminapi.SiteRequest{})
	if err != nil {
		return source, err
	}
	own, err := call(ctx, f.admin, adminapi.OpSite, adminapi.SiteRequest{})
	if err != nil {
		return source, err
	}
	if err := f.checkSource(&source, &own); err != nil {
		return source, err
	}
	f.accept.Source = source.Identity
	if f.pairing.Keys, err = call(ctx, f.admin, adminapi.OpAcceptSource, f.accept); err != nil {
		return source, err
	}
	paired, err := callSource(ctx, f, adminapi.OpPair, f.pairing)
	if err != nil {
		return paired, fmt.Errorf("%w\n%s", err, adviseAfterFailure(&source, &own))
	}
	return paired, nil
}

// adviseAfterFailure returns the next step if only the standby has accepted a pairing. The arguments are from before the command.
// A promotion undoes the command only if this site was writable, and had nothing to do with the source.
func adviseAfterFailure(source, own *adminapi.Site) string {
	const repeat = "Remove the cause, and repeat the command. Do not promote this site while the source is in use: both would accept writes"
	wasStandby := own.Standby != nil && own.Standby.State != adminapi.SitePromoted
	wasPaired := source.Source != nil && source.Source.Standby == own.Identity.ID
	switch {
	case wasStandby && wasPaired:
		return "This site is still a read-only standby, and the earlier pairing stays in effect. " + repeat
	case wasStandby, wasPaired, own.Source != nil, source.Identity.PromotedFrom == own.Identity.ID:
		return "This site is a read-only standby, but gets nothing. " + repeat
	}
	return "This site is read-only now, but gets nothing. Repeat the command, or undo it with `catena replicate promote`"
}

func (f *pairFlags) checkSource(source, own *adminapi.Site) error {
	client, err := f.admin.Client()
	switch sending := source.Source; {
	case err != nil:
		return err
	case !source.CanPair:
		return errors.New("the source does not have this feature yet: run `catena upgrade` there")
	case source.Identity.ID == own.Identity.ID:
		return errors.New("--from names this site itself")
	case client.Secret == f.source.Secret:
		return errors.New("both sites have the same secret key, so an intruder at one could operate the other: " +
			"run `catena secrets replace admin-credentials` here")
	case source.Standby != nil && source.Standby.State != adminapi.SitePromoted:
		return errors.New("the source is a standby itself: promote it first")
	case sending != nil && sending.State == adminapi.SiteRetired:
		return errors.New("the standby of the source has been promoted: to go back, run the command at the old site, with the promoted one as --from. " +
			"If the promoted one is lost for good, run `catena replicate unpair --force` at the source, and repeat this command")
	case sending != nil && sending.Standby != own.Identity.ID && sending.Endpoint != f.pairing.Endpoint:
		return fmt.Errorf("the source has a standby at %s: run `catena replicate unpair` at the source first", sending.Endpoint)
	}
	return nil
}

func (f *pairFlags) notes() []string {
	notes := f.pairing.Keys.Notes
	if f.pairing.Keys.Prune {
		notes = append(notes, "What only this site has is hidden and kept. `catena replicate kept list --only-copies` lists the writes that may never have left it.")
	}
	if t := (rule.Target{Endpoint: f.pairing.Endpoint}); t.IsInTheClear() {
		notes = append(notes, "The address has no TLS, so all objects cross the network as plaintext, even encrypted ones.")
	}
	return append(notes, "Objects with a customer's key (SSE-C), rules for events and replication, and settings of erasure coding are not copied.")
}
