package offline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/keyfilter"
	"catena/cmd/internal/node/export"
)

// exportCommand has the flags of `catena export`.
type exportCommand struct {
	env              cli.Env
	cfg              export.Config
	customerKeyFiles []string
	settings         *cli.Settings
	out              *cli.Output
}

func ExportCommand(env cli.Env) *cobra.Command {
	x := &exportCommand{env: env}
	c := &cobra.Command{
		Use: "export --to FOLDER DIR...", Short: "Write the objects in the directories of stopped servers as plain files",
		Long: "Writes each object to FOLDER/BUCKET/KEY, from any data directories that are left, even one, of one host or several. It changes\n" +
			"nothing in them, so they may be mounted read-only. It verifies all bytes, and never overwrites a file. A second run continues the first.\n" +
			"FOLDER/export_manifest.jsonl lists the metadata, the files that needed another name, and what could not be read.\n" +
			"If the server has an outside KMS root key, encrypted objects need the same kms settings. The files are not encrypted.\n" +
			"The exit status is 1 if an object or a range of keys is missing.",
		Example: "  catena export --to /mnt/rescue /mnt/disk1 /mnt/disk2\n" +
			"  catena export --to /mnt/rescue --bucket photos --prefix 2024/ --versions /mnt/disk1",
		Args: cli.WantArgs(1, cli.AnyNumber),
		RunE: func(c *cobra.Command, args []string) error { return x.run(c.Context(), args) },
	}
	f := c.Flags()
	f.StringVar(&x.cfg.Folder, "to", "", "the `directory` for the files; it is created if necessary")
	f.StringArrayVar(&x.cfg.Buckets, "bucket", nil, "export only the bucket with this `name` or id; can be repeated")
	f.StringVar(&x.cfg.Prefix, "prefix", "", "export only the keys that begin with this `text`")
	f.BoolVar(&x.cfg.Versions, "versions", false, "also export older versions and those that a standby has kept, to FOLDER/export_versions")
	f.StringArrayVar(&x.customerKeyFiles, "sse-c-key-file", nil, "`file` with a client's key for SSE-C: 32 bytes, raw or in base64 or hex; can be repeated")
	f.BoolVar(&x.cfg.Source.GivenUp, "given-up", false, "export what a recovery has given up, instead of what the server has now")
	x.settings, x.out = cli.AddKeySettings(c, env), cli.AddOutput(c, env)
	return c
}

func (x *exportCommand) run(ctx context.Context, args []string) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process, because a dying disk may hang
	if err := x.configure(ctx, args); err != nil {
		return err
	}
	meter := &meter{env: x.env, progress: cli.NewProgress(x.env)}
	x.cfg.Progress, x.cfg.Source.Opening = meter.show, meter.showOpening
	report, err := export.Run(ctx, x.cfg)
	meter.progress.Clear()
	if _, ok := errors.AsType[*export.Interrupted](err); ok || err != nil && ctx.Err() != nil {
		if ctx.Err() != nil {
			err = errors.New("interrupted")
		}
		return fmt.Errorf("the export is INCOMPLETE: %w\nThe files in %s are whole. The same command continues with the others", err, x.cfg.Folder)
	}
	if err != nil {
		return err
	}
	if report.Exported.Objects+report.Failed.Objects == 0 {
		x.env.WarnOfFilters(ctx, nil, keyfilter.Filter{Kind: keyfilter.Selection, Text: x.cfg.Prefix})
	}
	return errors.Join(x.out.Print(report, reportText(report, x.cfg)), incompleteError(report, x.cfg))
}

// configure completes x.cfg.
func (x *exportCommand) configure(ctx context.Context, args []string) (err error) {
	switch {
	case x.cfg.Folder == "":
		return cli.Usage(errors.New("export: name the folder for the files with --to; see catena export --help"))
	case slices.Contains(args, ""):
		return cli.Usage(errors.New("export: a directory argument is empty"))
	}
	source := &x.cfg.Source
	if source.Dirs, err = x.env.Paths(args); err != nil {
		return err
	}
	if source.CustomerKeys, err = x.readCustomerKeys(); err != nil {
		return err
	}
	source.Roots, err = x.findRoots(ctx, args)
	return err
}

// meter shows the progress.
type meter struct {
	env       cli.Env
	progress  *cli.Progress
	isCopying bool
	// began is when the first byte was written.
	began, shownAt time.Time
	// skipped is what was done by then.
	skipped export.Amount
}

// showEvery limits the updates of a terminal.
const showEvery = 200 * time.Millisecond

func (m *meter) showOpening(dir string) { m.progress.Show("reading the index of " + dir) }

func (m *meter) show(p export.Progress) {
	now := time.Now()
	if p.Written == 0 {
		m.began, m.skipped = now, p.Done
	}
	if !p.IsCounting && !m.isCopying { // the first line of the copy appears at once, because it has the totals
		m.progress.Clear()
		m.progress, m.isCopying, m.shownAt = cli.NewProgress(m.env), true, time.Time{}
	}
	if now.Sub(m.shownAt) < showEvery {
		return
	}
	m.shownAt = now
	if p.IsCounting {
		m.progress.Show("listing: " + amountText(p.Total))
		return
	}
	text := fmt.Sprintf("%d of %d objects, %s of %s", p.Done.Objects, p.Total.Objects, phrase.FormatSize(p.Done.Bytes), phrase.FormatSize(p.Total.Bytes))
	if seconds := now.Sub(m.began).Seconds(); seconds > 1 && p.Written > 0 {
		rate := float64(p.Written) / seconds
		left := int64(seconds * (effort(p.Total) - effort(p.Done)) / max(effort(p.Done)-effort(m.skipped), 1))
		text += fmt.Sprintf(", %s/s, about %s left", phrase.FormatSize(int64(rate)), phrase.AboutTime(left))
	}
	m.progress.ShowBar(min(effort(p.Done)/max(effort(p.Total), 1), 1), text)
}

// effort estimates the work for some objects, in bytes. Creating a file takes about as long as writing 64 KiB.
func effort(a export.Amount) float64 { return float64(a.Bytes + a.Objects<<16) }
