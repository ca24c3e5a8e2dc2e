package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/cluster"
)

// lostObjects lists or deletes the versions that have a name, but cannot be read.
type lostObjects struct {
	env   cli.Env
	flags *cli.AdminFlags
	out   *cli.Output
	// bucket is empty for all buckets.
	bucket string
}

// lostReport is the JSON output of `catena lost`.
type lostReport struct {
	adminapi.Lost
	// Objects is null if the objects were not checked.
	Objects []adminapi.LostObject `json:"objects"`
	// Results is set by --delete. It has a word of adminapi.DeletedLost for each of Objects that the command has reached.
	Results []string `json:"results,omitempty"`
}

var errChainsDown = errors.New("the lost objects cannot be listed while chains are down: bring their disks back, or run `catena recover`")

func hasDownChains(lost *adminapi.Lost) bool { return len(lost.Chains)+len(lost.Older) > 0 }

// mayHaveLostObjects reports whether objects with rows may be lost.
func mayHaveLostObjects(lost *adminapi.Lost) bool {
	leavesRows := func(c adminapi.LostChain) bool { return c.System || !c.IsHold() && c.Kind != chain.KindIndex.String() }
	return lost.WasForced || slices.ContainsFunc(lost.GivenUp, leavesRows)
}

// each calls visit for the lost versions, as it finds them.
func (l *lostObjects) each(ctx context.Context, lost *adminapi.Lost, visit func(adminapi.LostObject) error) error {
	if hasDownChains(lost) {
		return errChainsDown
	}
	if !mayHaveLostObjects(lost) && l.bucket == "" { // with a bucket, the server checks that it exists
		return nil
	}
	p := cli.NewProgress(l.env)
	defer p.Clear()
	for at := (&adminapi.LostPosition{Bucket: l.bucket, OneBucket: l.bucket != ""}); at != nil; {
		var page adminapi.LostObjects
		err := l.flags.CallThroughFailover(ctx, p, func(ctx context.Context, cl adminapi.Client) (err error) {
			page, err = adminapi.OpLostObjects.Call(ctx, cl, *at)
			return err
		})
		if err != nil {
			return fmt.Errorf("the list of lost objects is incomplete: %w", err)
		}
		p.Clear()
		for _, o := range page.Objects {
			if err := visit(o); err != nil {
				return err
			}
		}
		at = page.Next
		if at != nil {
			p.Show("checking bucket " + at.Bucket)
		}
	}
	return nil
}

// list prints and returns the lost versions.
func (l *lostObjects) list(ctx context.Context, lost *adminapi.Lost) ([]adminapi.LostObject, error) {
	all, size := []adminapi.LostObject{}, int64(0)
	err := l.each(ctx, lost, func(o adminapi.LostObject) error {
		text := describeLostObject(&o)
		if len(all) == 0 {
			text = "lost objects that are still listed:\n" + text
		}
		all, size = append(all, o), size+o.Size
		return l.out.Text(text)
	})
	switch {
	case err != nil:
		return nil, err
	case len(all) > 0:
		return all, l.out.Text(fmt.Sprintf("%s (%s) cannot be read\n", phrase.CountOf(len(all), "object"), phrase.FormatSize(size)))
	case l.bucket != "":
		return all, l.out.Text("all objects that the bucket lists have their data and their keys\n")
	}
	return all, l.out.Text("all objects that the buckets list have their data and their keys\n")
}

const lostObjectsAdvice = "Tools that compare only names, sizes or dates take them for intact. To get them back:\n" +
	"  from a disk that was found:   catena recover --found DIR\n" +
	"  from a copy at another site:  catena replicate copy-back; a standby fetches them itself, a single replica after `catena replicate resync`\n" +
	"  by a new upload:              catena lost --bucket NAME --keys, or catena lost --delete before a sync\n"

func (l *lostObjects) show(ctx context.Context, lost *adminapi.Lost) (err error) {
	report, advice := lostReport{Lost: *lost}, lostAdvice(lost)
	if err := l.out.Text(describeLost(lost) + describeStores(lost.Stores, lost.Chains)); err != nil {
		return err
	}
	if !hasDownChains(lost) && (mayHaveLostObjects(lost) || l.bucket != "") {
		if report.Objects, err = l.list(ctx, lost); err != nil {
			return err
		}
	}
	if len(report.Objects) > 0 {
		advice = lostObjectsAdvice + advice
	}
	return l.out.Print(report, advice)
}

// printKeys prints the keys whose current version is lost. Scripts read them, so they are escaped only for a terminal.
func (l *lostObjects) printKeys(ctx context.Context, lost *adminapi.Lost) error {
	var unfit []string
	err := l.each(ctx, lost, func(o adminapi.LostObject) (err error) {
		switch {
		case !o.IsLatest:
		case strings.ContainsAny(o.Key, "\r\n"):
			unfit = append(unfit, fmt.Sprintf("%q", o.Key))
		case l.env.StdoutIsTerminal:
			err = l.out.Text(o.Key + "\n")
		default:
			_, err = fmt.Fprintln(l.out.W, o.Key)
		}
		return err
	})
	hasBucket := func(r adminapi.LostRange) bool { return r.Bucket == l.bucket }
	if slices.ContainsFunc(lost.GivenUp, func(c adminapi.LostChain) bool { return slices.ContainsFunc(c.Ranges, hasBucket) }) {
		l.env.Warn("the bucket has also lost objects with their names, which this list lacks; a sync uploads these again")
	}
	return errors.Join(err, phrase.ListError("these keys were left out, because they have a line break; --json has them", unfit))
}

// delete deletes the lost versions. It lists them all first, so that its deletes do not disturb the listing.
func (l *lostObjects) delete(ctx context.Context, lost *adminapi.Lost, accept bool) (err error) {
	report := lostReport{Lost: *lost}
	if report.Objects, err = l.list(ctx, lost); err != nil {
		return err
	}
	if len(report.Objects) > 0 && !accept {
		return errors.Join(l.out.Print(report, ""), errors.New("nothing was deleted: a large object may still have readable ranges, "+
			"no disk heals a deleted object, and replication deletes it at its targets too\n"+
			"if a disk has returned, first run `catena status --wait 1h`; otherwise confirm with --i-accept-data-loss"))
	}
	for batch := range slices.Chunk(report.Objects, adminapi.MaxDeleteLost) {
		var done adminapi.DeletedLost
		err = l.flags.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
			done, err = adminapi.OpDeleteLost.Call(ctx, cl, adminapi.DeleteLostRequest{Objects: batch, AcceptDataLoss: accept})
			return err
		})
		if err != nil {
			return errors.Join(l.out.Print(report, ""), fmt.Errorf("not all were deleted, so repeat the command: %w", err))
		}
		report.Results = append(report.Results, done.Results...)
	}
	var deleted int
	var staying []string
	for i, result := range report.Results {
		name := strings.TrimSpace(describeLostObject(&report.Objects[i]))
		switch cluster.LostDeletion(result) {
		case cluster.LostDeleted:
			deleted++
		case cluster.LostLocked:
			staying = append(staying, name+": it is locked, but is no longer the current version, so a sync uploads its key again")
		case cluster.LostAboveNull:
			staying = append(staying, name+": a delete marker would replace its null version; enable versioning first")
		}
	}
	return errors.Join(l.out.Print(report, fmt.Sprintf("deleted %s\n", phrase.CountOf(deleted, "version"))), phrase.ListError("these versions stay", staying))
}
