package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"catena/chain/transport/retry"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

// switcher makes this site the source, and the other one its standby. It needs no journal: each step can be repeated, and the state
// of this site shows which ones are left. The other site may lie, so its answers only make the command wait or fail.
type switcher struct {
	pairFlags
	out *cli.Output
	// endpoint is the flag --from-s3.
	endpoint string
	// trust is the flag --trust.
	trust string
	// own and theirs are the last answers of the two sites.
	own, theirs adminapi.Site
}

func switchCommand(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use: "switch", Short: "Make this standby the source, and the source its standby", Args: cli.NoArgs,
		Long: "Reverse the roles of two healthy sites, without losing a write. Run it at the standby, with a token from\n" +
			"`catena replicate token --switch` at the source. Both refuse writes for a few seconds, and then clients need this site's address.\n" +
			"The command ends when the other site has a complete copy. If it fails before the promotion, that site accepts writes again.\n" +
			"After an interruption, repeat it with the same token.\n\n" +
			"To go back after a failover, run it at the old site. It then replaces the admin credentials here, prints the new ones on standard\n" +
			"error, and first copies what has changed.\n\n" +
			"Each site remembers the addresses, so later switches need no flags.\n" + tokenHelp + "\n" +
			"--json prints the last response to POST /v1/site." + cli.AdminHelp,
		Example: "  catena replicate switch --from-s3 https://site-a.example.com:9000 < token",
	}
	f := &switcher{pairFlags: pairFlags{env: env, admin: cli.AddAdminFlags(c, env)}, out: cli.AddOutput(c, env)}
	f.source.isForSwitch = true
	set := c.Flags()
	set.StringVar(&f.from, "from", "", "the `address` or URL of the other site's admin listener")
	set.StringVar(&f.endpoint, "from-s3", "", "the `URL` at which this site reaches the S3 API of the other one")
	set.StringVar(&f.fromCA, "from-ca", "", "PEM `file` with the certificates to trust for both; implies https")
	set.StringVar(&f.bandwidth, "bandwidth", "", "the most to send to the other site in a second, a `size` like 10MiB")
	set.StringVar(&f.pairing.Endpoint, "to", "", "to go back: the `URL` at which the other site reaches the S3 API of this one")
	set.StringVar(&f.ca, "target-ca", "", "to go back: PEM `file` with certificates that the other site is to trust for this one")
	set.StringVar(&f.trust, "trust", "", "the `ids` of keys and roles from the other site that may operate this one, with commas between. The command lists them")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if err := f.source.readKeys(env); err != nil {
			return cli.Usage(err)
		}
		ctx, stop := signal.NotifyContext(c.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		context.AfterFunc(ctx, stop) // a second signal ends the command at once
		if err := f.run(ctx); err != nil {
			return fmt.Errorf("%w\n%s", err, f.advise(context.WithoutCancel(ctx)))
		}
		return f.out.Print(f.own, "The sites have switched. "+formatSource(f.own.Source))
	}
	return c
}

// run takes each step at most once. A loop could be led to make this site a standby again, which ends `promote --at` for its past.
func (f *switcher) run(ctx context.Context) error {
	if err := f.refresh(ctx); err != nil {
		return err
	}
	hasTakenOver := f.own.Source != nil && f.own.Other != nil && f.own.Other.Switch == f.source.token.ID
	if !hasTakenOver {
		for _, step := range []func(context.Context) error{f.checkRole, f.check, f.follow, f.takeOver, f.lead} {
			if err := step(ctx); err != nil {
				return err
			}
		}
	}
	return f.awaitCopy(ctx, &f.own, f.refresh)
}

// refresh reads the state of this site.
func (f *switcher) refresh(ctx context.Context) (err error) {
	own, err := callAgain(ctx, f.admin, adminapi.OpSite, adminapi.SiteRequest{})
	if err == nil {
		f.own, f.source.caller = own, own.Identity
	}
	return err
}

// ask takes a step at the other site.
func (f *switcher) ask(ctx context.Context, action string) error {
	reply, err := f.source.call(ctx, action, adminapi.Pairing{})
	if err == nil {
		f.theirs, f.pairing.Keys = reply.Site, reply.Keys
	}
	return err
}

func (f *switcher) refreshTheirs(ctx context.Context) error { return f.ask(ctx, adminapi.DescribeSite) }

// checkRole refuses a source. One that has just started may need a moment to learn that its standby was promoted.
func (f *switcher) checkRole(ctx context.Context) error {
	return f.await(ctx, func() (bool, error) {
		switch err := f.refresh(ctx); {
		case err != nil:
			return false, err
		case !f.own.CanSwitch:
			return false, errors.New("this site does not have this feature yet: update its nodes, and run `catena upgrade`")
		case f.own.Other == nil:
			return false, errors.New("this site has never been paired: see `catena replicate pair`")
		case f.own.Source != nil && f.own.Source.State != adminapi.SiteRetired:
			return false, notReady("this site is the source, so run the command at its standby. To go back, this site must first reach the promoted one at " + f.own.Source.Endpoint)
		}
		return true, nil
	})
}

// complete joins the flags and what this site remembers.
func (f *switcher) complete() (err error) {
	f.other = *f.own.Other
	if err := f.source.locate(f.env, &f.other, f.from, f.fromCA); err != nil {
		return cli.Usage(err)
	}
	if f.other.Endpoint, err = parseEndpoint("from-s3", cmp.Or(f.endpoint, f.other.Endpoint)); err != nil {
		return cli.Usage(err)
	}
	if f.bandwidth != "" {
		if f.other.Bandwidth, err = parseBandwidth(f.bandwidth); err != nil {
			return cli.Usage(err)
		}
	}
	return nil
}

// check refuses a switch that could not end. It changes only the addresses that this site remembers.
func (f *switcher) check(ctx context.Context) error {
	if err := f.complete(); err != nil {
		return err
	}
	err := f.await(ctx, func() (bool, error) {
		switch err := cmp.Or(f.refresh(ctx), f.refreshTheirs(ctx)); {
		case err != nil:
			return false, err
		case f.theirs.Identity.ID != f.other.ID:
			return false, errors.New("--from does not name the site that this one is paired with")
		case f.own.IsWritable(): // it has been promoted, so it is too late to refuse
			return true, nil
		}
		return true, cmp.Or(checkHealth("this site", f.own.Health), checkHealth("the other site", f.theirs.Health))
	})
	if err != nil {
		return err
	}
	_, err = call(ctx, f.admin, adminapi.OpRememberSite, f.other)
	return err
}

// checkHealth returns an error unless a site can read all its objects and store new ones. It may lack copies.
func checkHealth(name string, h *adminapi.SiteHealth) error {
	var trouble string
	switch {
	case h == nil || h.IsUnsure:
		trouble = "cannot tell what it can read"
	case h.HasUnreadable || h.Damaged > 0:
		trouble = "cannot read some objects"
	case h.IsFull || h.IsUnwritable:
		trouble = "cannot store objects"
	default:
		return nil
	}
	return notReady(name + " " + trouble + ": see `catena status` there. A switch needs two healthy sites, " +
		"unlike `catena replicate handover` at the source and `catena replicate promote` at the standby")
}

// follow makes this site the standby of the promoted one, if it is going back.
func (f *switcher) follow(ctx context.Context) error {
	wasInterrupted := f.own.IsStandby() && f.own.Standby.LastContact.IsZero() && (f.theirs.Source == nil || f.theirs.Source.NeedsPairing)
	if f.own.Source == nil && !wasInterrupted {
		return nil
	}
	if known := f.theirs.Other; known != nil { // this is only for the other site to connect to
		f.pairing.Endpoint, f.pairing.CA, f.pairing.Bandwidth = cmp.Or(f.pairing.Endpoint, known.Endpoint), known.CA, known.Bandwidth
	}
	if err := f.completeTarget(); err != nil {
		return cli.Usage(err)
	}
	// The other site still sends to this one if this one was restored from a backup of its time as the source.
	if known := f.theirs.Other; f.theirs.Source != nil && known != nil && (known.Endpoint != f.pairing.Endpoint || known.CA != f.pairing.CA) {
		return fmt.Errorf("the other site copies to %s, and a switch cannot change that address or its CA: omit --to and --target-ca, "+
			"or first run `catena replicate pair` here, with a token from `catena replicate token` there", known.Endpoint)
	}
	f.accept.KeepSeconds = int64(adminapi.DefaultKeep / time.Second)
	if f.own.Standby != nil {
		f.accept.KeepSeconds = f.own.Standby.KeepSeconds
	}
	if err := withholdAdmin(ctx, f.admin); err != nil {
		return err
	}
	if err := f.acceptSource(ctx, &f.own, &f.theirs); err != nil {
		return err
	}
	if _, err := f.source.call(ctx, adminapi.PairSite, f.pairing); err != nil {
		return err
	}
	f.report("This site is now the standby of the other one.\n" + formatNotes(f.notes()))
	return f.refresh(ctx)
}

// takeOver has the other site hand over, and promotes this one. After a failure, it takes the handover back.
func (f *switcher) takeOver(ctx context.Context) (err error) {
	if f.own.Standby == nil || f.own.Source != nil {
		return errors.New("the role of this site has changed meanwhile")
	}
	// A first copy with failed keys never completes. The handover then refuses, and names the ways out.
	if st := f.own.Standby; st.State == adminapi.SiteStandby && st.CompleteUpTo.IsZero() && st.WasCompleteUpTo.IsZero() && st.Except == nil {
		if err := f.awaitCopy(ctx, &f.theirs, f.refreshTheirs); err != nil {
			return err
		}
	}
	if f.own.Standby.State == adminapi.SiteStandby {
		if err := cmp.Or(f.refresh(ctx), adminapi.CheckOperators(f.own.NewOperators, f.trust)); err != nil {
			return err
		}
		err = f.handOver(ctx)
	}
	var p adminapi.Promotion
	for err == nil && !p.IsDone {
		p, err = callAgain(ctx, f.admin, adminapi.OpPromote, adminapi.PromoteRequest{IfFinal: true, Trust: f.trust})
	}
	if err != nil {
		f.cancel(context.WithoutCancel(ctx))
		return err
	}
	return cmp.Or(f.out.Text(formatPromotion("", &p)), f.refresh(ctx))
}

func (f *switcher) handOver(ctx context.Context) error {
	err := f.await(ctx, func() (bool, error) { return true, f.ask(ctx, adminapi.HandOver) })
	if err != nil {
		return err
	}
	f.report("The other site is read-only, and sends its last writes.\n" + formatNotes(uncopiedUsers(f.theirs.Source)))
	return f.await(ctx, func() (bool, error) {
		if err := f.refreshTheirs(ctx); err != nil {
			return false, err
		}
		switch st := f.theirs.Source; {
		case st == nil || st.State != adminapi.SiteHandingOver && st.State != adminapi.SiteHandedOver:
			return false, errors.New("the handover was taken back at the other site")
		default:
			return st.State == adminapi.SiteHandedOver, obstacle(st)
		}
	})
}

// cancel is safe at any time, because a source that has handed over stays read-only until its standby confirms that it was not promoted.
func (f *switcher) cancel(ctx context.Context) {
	ctx, stop := context.WithTimeout(ctx, readyWait)
	defer stop()
	err := f.ask(ctx, adminapi.CancelHandover) // advise reports the outcome
	for err == nil && f.theirs.Source != nil && f.theirs.Source.State == adminapi.SiteResuming && retry.Pause(ctx, adminapi.PollEvery) {
		err = f.refreshTheirs(ctx)
	}
}

// lead makes the other site the standby of this one.
func (f *switcher) lead(ctx context.Context) error {
	if err := withholdAdmin(ctx, f.admin); err != nil {
		return err
	}
	f.other.Switch = f.source.token.ID
	if _, err := call(ctx, f.admin, adminapi.OpRememberSite, f.other); err != nil {
		return err
	}
	if err := f.await(ctx, func() (bool, error) { return true, f.ask(ctx, adminapi.AcceptSite) }); err != nil {
		return err
	}
	keys := f.pairing.Keys
	if keys.Standby != f.other.ID { // any other site would get the keys of the first account
		return errors.New("the other site has answered with the id of a third one")
	}
	f.pairing = adminapi.Pairing{Endpoint: f.other.Endpoint, CA: f.other.CA, Bandwidth: f.other.Bandwidth, Keys: keys}
	if _, err := call(ctx, f.admin, adminapi.OpPair, f.pairing); err != nil {
		return err
	}
	f.report("The other site is now the standby of this one. These notes are about it:\n" + formatNotes(f.notes()))
	return nil
}

// awaitCopy waits until a source has a complete standby. refresh updates source.
func (f *switcher) awaitCopy(ctx context.Context, source *adminapi.Site, refresh func(context.Context) error) error {
	f.report("Waiting until the copy is complete. `catena replicate status` at the source shows the progress.\n")
	return f.await(ctx, func() (bool, error) {
		if err := refresh(ctx); err != nil {
			return false, err
		}
		st := source.Source
		if st == nil || st.State == adminapi.SiteRetired {
			return false, errors.New("the pairing has ended")
		}
		var since time.Time
		if source.Standby != nil { // the figures may be those of an earlier pairing
			since = source.Standby.Promoted
		}
		return st.CompleteUpTo.After(since), obstacle(st)
	})
}

// obstacle returns what holds up a copy, or nil.
func obstacle(st *adminapi.SourceStatus) error {
	switch {
	case st.Readable == adminapi.ReadableNo:
		return notReady("the standby cannot read some of its objects: see `catena status` there")
	case st.Except != nil:
		return notReady("the standby cannot get " + st.Except.String() + "\n" + formatNotes(st.Except.Reasons()))
	case len(st.Problems) > 0:
		return oneLineError{notReady(strings.Join(st.Problems, "; "))}
	}
	return nil
}

func notReady(reason string) error {
	return &adminapi.Refusal{Reason: reason, Cause: adminapi.CauseNotReady}
}

// await repeats a step until it is done, without an error. An error that may pass ends it once it has lasted for readyWait.
func (f *switcher) await(ctx context.Context, step func() (isDone bool, err error)) error {
	for end := time.Now().Add(readyWait); ; {
		isDone, err := step()
		mayPass := adminapi.HasCause(err, adminapi.CauseNotReady) || errors.Is(err, adminapi.ErrUnavailable)
		switch {
		case err == nil && isDone, err != nil && (!mayPass || time.Now().After(end)):
			return err
		case err == nil:
			end = time.Now().Add(readyWait)
		}
		if !retry.Pause(ctx, adminapi.PollEvery) {
			return cmp.Or(err, ctx.Err())
		}
	}
}

func (f *switcher) report(text string) { fmt.Fprint(f.env.Stderr, phrase.Printable(text, "\n")) }

// advise asks both sites again, because a request that has failed may have taken effect.
func (f *switcher) advise(ctx context.Context) string {
	ctx, stop := context.WithTimeout(ctx, readyWait)
	defer stop()
	var own, theirs *adminapi.Site
	if f.refresh(ctx) == nil {
		own = &f.own
	}
	if f.source.Addr == "" {
		return adviseAfterSwitch(own, nil, false)
	}
	err := f.refreshTheirs(ctx)
	if err == nil {
		theirs = &f.theirs
	}
	_, isUnreachable := errors.AsType[net.Error](err)
	return adviseAfterSwitch(own, theirs, isUnreachable)
}

// adviseAfterSwitch returns which site accepts writes, and the next step. A site is nil if its state is unknown. The steps for a lost
// site can make both accept writes, so they are only for one that was asked and has not answered at all.
func adviseAfterSwitch(own, theirs *adminapi.Site, isOtherUnreachable bool) string {
	const repeat = "Remove the cause, and repeat this command"
	isHere, isThere := own != nil && own.IsWritable(), theirs != nil && theirs.IsWritable()
	switch {
	case isHere && isThere:
		return "BOTH SITES ACCEPT WRITES, so keep clients away from one. " + repeat
	case isHere:
		return "This site accepts writes. " + repeat
	case isThere:
		return "The other site accepts writes. " + repeat
	case own == nil && theirs == nil:
		return "It is unknown which site accepts writes: `catena replicate site` shows that at each. " + repeat
	case own == nil:
		return "The other site is read-only. This one does not answer, and accepts writes only if its promotion has ended. " + repeat +
			". If this site is lost, run `catena replicate unpair --force` there, or `catena replicate promote` if that is a standby by now"
	case theirs == nil && !isOtherUnreachable:
		return "This site is read-only. `catena replicate site` at the other one shows whether that accepts writes. " + repeat
	case theirs == nil:
		return "This site is read-only. The other one does not answer: `catena replicate site` there shows whether it accepts writes. " + repeat +
			". If the other site is lost, run `catena replicate promote` here, or `catena replicate unpair --force` if this is no standby"
	case own.Standby != nil && own.Standby.State == adminapi.SitePromoting:
		return "NEITHER SITE ACCEPTS WRITES. Run `catena replicate promote` here, and repeat this command"
	}
	return "NEITHER SITE ACCEPTS WRITES. " + repeat + ", or run `catena replicate handover --cancel` at the other site"
}
