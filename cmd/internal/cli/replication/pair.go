package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
)

type pairFlags struct {
	env                               cli.Env
	admin                             *cli.AdminFlags
	from, fromCA, ca, keep, bandwidth string
	accept                            adminapi.AcceptSource
	pairing                           adminapi.Pairing
	source                            sourceClient
	other                             adminapi.OtherSite
}

func pairCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "pair --from ADDRESS --to URL", Short: "Make this Catena the standby of another one", Args: cli.NoArgs,
		Long: "Make this Catena a read-only standby. It gets all buckets of the source, also future ones, with their settings, and all\n" +
			"accounts, users, keys and policies. Whatever the source replaces or deletes is kept here for the time of --keep.\n\n" +
			"Run the command at the standby, with a token from `catena replicate token` at the source. The source gets a key that can only replicate.\n" +
			tokenHelp + "\n" +
			"A source of release 0.4 has no tokens: give its admin credentials in CATENA_SOURCE_ACCESS_KEY and CATENA_SOURCE_SECRET_KEY, or ..._FILE.\n\n" +
			"Repeat it to change the address, the bandwidth or the key. --json prints the source's response to POST /v1/site." + cli.AdminHelp,
		Example: "  catena replicate pair --from https://site-a.example.com:9001 --to https://site-b.example.com:9000 --keep 30d < token",
	}
	f := &pairFlags{env: env, admin: cli.AddAdminFlags(c, env)}
	out, set := cli.AddOutput(c, env), c.Flags()
	set.StringVar(&f.from, "from", "", "the `address` or URL of the source's admin listener")
	set.StringVar(&f.fromCA, "from-ca", "", "PEM `file` with the certificates to trust for the source; implies https")
	set.StringVar(&f.pairing.Endpoint, "to", "", "the `URL` at which the source reaches the S3 API of this site")
	set.StringVar(&f.ca, "target-ca", "", "PEM `file` with certificates that the source is to trust for this site")
	set.StringVar(&f.keep, "keep", "30d", "the `time` for which this site keeps what the source replaces or deletes")
	set.BoolVar(&f.accept.ShortenKeep, "shorten-keep", false, "accept a --keep that is shorter than before, and give up the earlier states")
	set.StringVar(&f.bandwidth, "bandwidth", "", "the most to send in a second, a `size` like 10MiB")
	set.BoolVar(&f.accept.TakeOver, "take-over", false, "pair although this site has data, such as the old site of a migration, or a standby that the source has forgotten")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if f.from == "" || f.pairing.Endpoint == "" {
			return cli.WrongArgs(c)
		}
		if f.accept.ShortenKeep && !set.Changed("keep") {
			return cli.Usage(errors.New("--shorten-keep needs --keep"))
		}
		if err := f.complete(); err != nil {
			return cli.Usage(err)
		}
		site, err := f.pair(c.Context())
		if err != nil {
			return err
		}
		notes := f.notes()
		if f.pairing.Keys.Prune && !out.AsJSON {
			notes = append(notes, awaitOverrides(c.Context(), f.admin)...)
		}
		return out.Print(site, "This site is the read-only standby of "+f.from+", and the first copy has started.\n"+formatNotes(notes)+
			"`catena replicate site` shows when it is complete.\n")
	}
	return c
}

// complete checks the flags, and adds them to the requests.
func (f *pairFlags) complete() (err error) {
	if err := f.completeTarget(); err != nil {
		return err
	}
	if f.accept.KeepSeconds, err = parseKeep(f.keep); err != nil {
		return err
	}
	if f.pairing.Bandwidth, err = parseBandwidth(f.bandwidth); err != nil {
		return err
	}
	if err := f.source.locate(f.env, &f.other, f.from, f.fromCA); err != nil {
		return err
	}
	return f.source.readKeys(f.env)
}

// completeTarget checks the flags --to and --target-ca.
func (f *pairFlags) completeTarget() (err error) {
	if f.pairing.Endpoint, err = parseEndpoint("to", f.pairing.Endpoint); err == nil && f.ca != "" {
		f.pairing.CA, err = readCA(f.env, "target-ca", f.ca)
	}
	return err
}

func parseEndpoint(flag, text string) (string, error) {
	endpoint, bucket, err := rule.ParseURL(text)
	if err != nil || bucket != "" {
		return "", fmt.Errorf("--%s: want the URL of an S3 API, such as https://host:9000", flag)
	}
	return endpoint, nil
}

// parseKeep returns whole seconds.
func parseKeep(text string) (int64, error) {
	keep, err := input.ParseDuration(text)
	if err != nil || keep < adminapi.MinKeep || keep > adminapi.MaxKeep {
		return 0, errors.New("--keep: want a time between 1s and 100 years, such as 30d")
	}
	return int64((keep + time.Second - 1) / time.Second), nil
}

// pair asks both sites before it changes either.
func (f *pairFlags) pair(ctx context.Context) (none adminapi.Site, _ error) {
	own, err := call(ctx, f.admin, adminapi.OpSite, adminapi.SiteRequest{})
	if err != nil {
		return none, err
	}
	f.source.caller = own.Identity
	reply, err := f.source.call(ctx, adminapi.DescribeSite, adminapi.Pairing{})
	if err != nil {
		return none, err
	}
	if err := f.checkSource(&reply, &own); err != nil {
		return none, err
	}
	if err := f.acceptSource(ctx, &own, &reply.Site); err != nil {
		return none, err
	}
	if err := f.remember(ctx, &own, reply.Site.Identity.ID); err != nil {
		f.env.Warn("a later switch will need --from: " + err.Error())
	}
	paired, err := f.source.call(ctx, adminapi.PairSite, f.pairing)
	if err != nil {
		return none, fmt.Errorf("%w\n%s", err, adviseAfterFailure(&reply.Site, &own, f.pairing.Keys.Pairing))
	}
	return paired.Site, nil
}

// acceptSource makes this site a standby, and adds the source's key to the pairing.
func (f *pairFlags) acceptSource(ctx context.Context, own, source *adminapi.Site) (err error) {
	f.accept.Source = source.Identity
	if source.Source != nil && own.CanSwitch { // release 0.4 refuses the field
		f.accept.Pairing = source.Source.Pairing
	}
	f.pairing.Keys, err = call(ctx, f.admin, adminapi.OpAcceptSource, f.accept)
	return err
}

// remember stores the source's admin address for a later switch.
func (f *pairFlags) remember(ctx context.Context, own *adminapi.Site, source string) error {
	if !own.CanSwitch {
		return nil
	}
	f.other.ID = source
	if old := own.Other; old != nil && old.ID == source {
		f.other.Endpoint, f.other.Bandwidth, f.other.CA = old.Endpoint, old.Bandwidth, cmp.Or(f.other.CA, old.CA)
	}
	_, err := call(ctx, f.admin, adminapi.OpRememberSite, f.other)
	return err
}

// adviseAfterFailure returns the next step if only the standby has accepted a pairing. The sites are as before the command.
// A promotion undoes the command only if this site was writable, and had nothing to do with the source.
func adviseAfterFailure(source, own *adminapi.Site, pairing string) string {
	const repeat = "Remove the cause, and repeat the command. Do not promote this site while the source is in use: both would accept writes"
	wasStandby := own.IsStandby()
	wasPaired := source.Source != nil && source.Source.Standby == own.Identity.ID
	isSamePairing := wasPaired && cmp.Or(source.Source.Pairing, pairing) == pairing // release 0.4 names none
	switch {
	case wasStandby && isSamePairing:
		return "This site is still a read-only standby, and the earlier pairing stays in effect. " + repeat
	case wasStandby, wasPaired, own.Source != nil, source.Identity.PromotedFrom == own.Identity.ID:
		return "This site is a read-only standby, but gets nothing. " + repeat
	}
	return "This site is read-only now, but gets nothing. Repeat the command, or undo it with `catena replicate promote`"
}

func (f *pairFlags) checkSource(reply *adminapi.TokenReply, own *adminapi.Site) error {
	source := &reply.Site
	client, err := f.admin.Client()
	switch sending := source.Source; {
	case err != nil:
		return err
	case !source.CanPair:
		return errors.New("the source does not have this feature yet: run `catena upgrade` there")
	case source.Identity.ID == own.Identity.ID:
		return errors.New("--from names this site itself")
	case reply.SecretDigest == f.source.token.DigestOf(client.Secret):
		return errors.New("both sites have the same secret key, so an intruder at one could operate the other: " +
			"run `catena secrets replace admin-credentials` here")
	case source.IsStandby():
		return errors.New("the source is a standby itself: promote it first")
	case sending != nil && sending.State == adminapi.SiteRetired:
		return errors.New("the standby of the source has been promoted: to go back, run `catena replicate switch` at the old site. " +
			"If the promoted one is lost for good, run `catena replicate unpair --force` at the source, and repeat this command")
	case sending != nil && sending.Standby != own.Identity.ID && sending.Endpoint != f.pairing.Endpoint:
		return fmt.Errorf("the source has a standby at %s: run `catena replicate unpair` at the source first", sending.Endpoint)
	}
	return nil
}

func (f *pairFlags) notes() []string {
	notes := f.pairing.Keys.Notes
	if f.pairing.Keys.Prune {
		notes = append(notes, "What only this site has is hidden and kept: see `catena replicate kept list --only-copies`. "+
			"Its legal holds and retentions stay, unless the source runs release 0.4.")
	}
	if t := (rule.Target{Endpoint: f.pairing.Endpoint}); t.IsPlaintext() {
		notes = append(notes, "The address has no TLS, so all objects cross the network as plaintext, even encrypted ones.")
	}
	return append(notes, "Objects with a customer's key (SSE-C) and settings of erasure coding are not copied. Targets of events and replication only wait here.")
}
