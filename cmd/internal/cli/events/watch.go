package events

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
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
	"catena/cmd/internal/manage/keyfilter"
	"catena/cmd/internal/manage/watch"
	"catena/cmd/internal/node/logging"
	"catena/s3api/sigv4"
)

const (
	// maxSilence ends a stream whose server has vanished without closing it.
	maxSilence = 3 * watch.Ping
	// emptySHA256 is the hash of a request without a body.
	emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

// WatchCommand returns `catena watch`.
func WatchCommand(env cli.Env) *cobra.Command {
	w := &watcher{env: env}
	c := &cobra.Command{
		Use: "watch [BUCKET]", Short: "Show the changes of buckets as they happen", Args: cli.WantArgs(0, 1),
		Long: "Print a line for each change of the bucket, or of all buckets of the first account, until you interrupt the command. It needs\n" +
			"no target and no rule. Nothing is stored for it, so it misses changes while it is disconnected or too slow, and standard error\n" +
			"reports that. A program that needs every change reads a queue: see `catena events`.\n\n" + whenHelp() + cli.AdminHelp,
		Example: "  catena watch photos --when created --suffix .jpg",
		RunE:    w.run,
	}
	w.flags = cli.AddAdminFlags(c, env)
	addFilterFlags(c, &w.filter.When, &w.filter.Prefix, &w.filter.Suffix)
	c.Flags().StringVar(&w.endpoint, "s3-url", "", "`URL` of the S3 API (default: the address that the server reports)")
	c.Flags().BoolVar(&w.asJSON, "json", false, "print a line of JSON for each change")
	return c
}

type watcher struct {
	env      cli.Env
	flags    *cli.AdminFlags
	filter   watch.Filter
	endpoint string
	asJSON   bool

	admin adminapi.Client
	// hasBegun is set once a request has succeeded, and isConnected while its stream lasts.
	hasBegun, isConnected bool
}

// run ends at a refusal, or if the first request fails. So it outlasts a restart of the server.
func (w *watcher) run(c *cobra.Command, args []string) error {
	if err := adminapi.CheckBucketNames(args...); err != nil {
		return cli.Usage(err)
	}
	if len(w.filter.When) == 0 {
		return errEmptyWhen
	}
	w.filter.Bucket = strings.Join(args, "")
	target, err := w.filter.Target()
	if err != nil {
		return cli.Usage(err)
	}
	ctx, stop := signal.NotifyContext(c.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := w.flags.Call(ctx, w.locate); err != nil {
		return err
	}
	w.flags.WarnOfFilters(ctx, keyfilter.Filter{Kind: keyfilter.Watch, Bucket: w.filter.Bucket, Text: w.filter.Prefix, Suffix: w.filter.Suffix})
	for {
		err := w.listen(ctx, strings.TrimSuffix(w.endpoint, "/")+target)
		switch {
		case ctx.Err() != nil:
			return nil
		case !w.hasBegun || !errors.Is(err, watch.ErrEnded):
			return err
		case w.isConnected:
			fmt.Fprintln(w.env.Stderr, "disconnected, so changes may be missing from here on; retrying")
			w.isConnected = false
		}
		retry.Pause(ctx, adminapi.PollEvery)
	}
}

// locate finds the S3 listener.
func (w *watcher) locate(ctx context.Context, cl adminapi.Client) error {
	w.admin = cl
	if w.endpoint != "" {
		if !strings.HasPrefix(w.endpoint, "http://") && !strings.HasPrefix(w.endpoint, "https://") {
			return cli.Usage(errors.New("--s3-url: want http://HOST:PORT or https://HOST:PORT"))
		}
		return nil
	}
	st, err := adminapi.OpStatus.Call(ctx, cl, nil)
	if err != nil {
		return err
	}
	if st.S3 == "" {
		return errors.New("this server has no S3 listener; name a gateway with --admin or --s3-url")
	}
	w.endpoint = cl.ListenerURL(st.S3).String()
	return nil
}

// listen prints the changes of one request. Its error matches watch.ErrEnded if another request may succeed.
func (w *watcher) listen(ctx context.Context, url string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(maxSilence, cancel)
	defer silence.Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	signer := sigv4.Signer{AccessKey: w.admin.Access, SecretKey: w.admin.Secret, Time: time.Now()}
	fields, _ := signer.Header(sigv4.Unsigned{Method: req.Method, Target: req.URL.RequestURI(), Host: req.Host}, emptySHA256)
	for _, f := range fields {
		req.Header.Set(f.Name, f.Value)
	}
	transport := &http.Transport{TLSClientConfig: w.admin.TLSFor(req.URL.Hostname()), DisableKeepAlives: true}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return w.transient(fmt.Errorf("S3 listener %s: %w; --s3-url names another address", req.URL.Host, err))
	}
	defer res.Body.Close()
	if res.StatusCode >= http.StatusInternalServerError {
		return w.transient(refusalOf(res))
	}
	if res.StatusCode != http.StatusOK {
		return refusalOf(res)
	}
	w.hasBegun, w.isConnected = true, true
	fmt.Fprintln(w.env.Stderr, "watching", cmp.Or(w.filter.Bucket, "all buckets of the first account"))
	return watch.Read(res.Body, func(changes []watch.Change) error {
		silence.Stop() // a full pipe is no silence of the server
		defer silence.Reset(maxSilence)
		return w.print(changes)
	})
}

// transient returns the error of a request that is repeated, unless it is the first.
func (w *watcher) transient(err error) error {
	if w.hasBegun {
		return watch.ErrEnded
	}
	return err
}

func refusalOf(res *http.Response) error {
	var doc struct{ Code, Message string }
	if xml.NewDecoder(io.LimitReader(res.Body, 64<<10)).Decode(&doc) != nil || doc.Code == "" {
		return fmt.Errorf("the S3 listener answered %s", res.Status)
	}
	return fmt.Errorf("refused: %s: %s", doc.Code, doc.Message)
}

func (w *watcher) print(changes []watch.Change) (err error) {
	for _, c := range changes {
		if w.asJSON {
			err = json.NewEncoder(logging.JSONEscaper{W: w.env.Stdout}).Encode(c)
		} else {
			_, err = fmt.Fprintln(w.env.Stdout, changeLine(c))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func changeLine(c watch.Change) string {
	size := ""
	if c.ETag != "" {
		size = phrase.FormatSize(c.Size)
	}
	line := fmt.Sprintf("%s  %-24s  %8s  %s/%s", c.Time.Local().Format("15:04:05.000"), strings.TrimPrefix(c.Event, "s3:"), size, c.Bucket, c.Key)
	return phrase.Printable(line, "")
}
