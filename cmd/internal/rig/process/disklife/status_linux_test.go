package disklife

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/stretchr/testify/require"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
)

// This file reads the status as an operator does, and checks its claims about work: "wait" and "cannot end".

// quietTime is how long nothing may change before the test believes that blocked work has come to rest.
const quietTime = 8 * time.Second

// status returns the first status that knows the chains and the space of all working disks.
func (l *life) status() (st adminapi.Status) {
	l.t.Helper()
	require.NoError(l.t, l.server.Poll(l.ctx, "the status is complete", patience, func(context.Context) error {
		out, err := l.try("status --json")
		if err != nil {
			return err
		}
		st = adminapi.Status{}
		require.NoError(l.t, json.Unmarshal([]byte(out), &st))
		if st.Leader == "" || st.Usable == nil {
			return errors.New("it has no leader or no space")
		}
		return nil
	}))
	return st
}

// storeOf returns the store that uses a disk's directory, or nil.
func storeOf(st adminapi.Status, d *disk) *adminapi.Store {
	i := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.Path == d.dir && s.State != "replaced" })
	if i < 0 {
		return nil
	}
	return &st.Stores[i]
}

func obstacleOf(st adminapi.Status) *adminapi.Obstacle {
	if st.Layout == nil {
		return nil
	}
	return st.Layout.Present.Obstacle
}

const converting = "files are being converted"

// unfinished names work that has not ended. It relies on the facts of a status, and not on its forecast.
func unfinished(st adminapi.Status) string {
	isLeaving := func(s adminapi.Store) bool { return s.Intent != "" && !s.Removed || s.Deleting }
	isAway := func(s adminapi.Store) bool { return s.State != "replaced" && !s.Serves() }
	switch c := st.Coding; {
	case st.Below > 0, c != nil && c.Degraded > 0:
		return "copies are missing"
	case st.Copies != nil, st.Above > 0:
		return "copies move"
	case slices.ContainsFunc(st.Stores, isLeaving):
		return "a disk is being removed"
	case st.VotersReady != st.VotersWanted && !slices.ContainsFunc(st.Stores, isAway):
		return "voters are missing"
	case c == nil:
		return ""
	case c.Leaving != nil:
		return "a code is being left"
	case len(c.Unwritable) > 0:
		return "a code has no groups"
	case c.Objects == nil, c.MarkingBuckets > 0:
		return "files are being counted"
	case c.Objects.ToCode != adminapi.Tally{} && st.Usable.Free > 0, c.Objects.ToReplicate != adminapi.Tally{}:
		return converting
	}
	return ""
}

func waitsForUploads(st adminapi.Status) bool {
	c := st.Coding
	return c != nil && (c.Leaving != nil && len(c.Leaving.Uploads) > 0 || strings.Contains(fmt.Sprint(c.Waits), "upload"))
}

// waitsToCodeNewFiles reports whether the only work left is to code files that got copies because no group had room for them.
func waitsToCodeNewFiles(st adminapi.Status) bool {
	c := st.Coding
	return unfinished(st) == converting && c.Objects.ToReplicate == adminapi.Tally{} && strings.Contains(fmt.Sprint(c.Waits), "room")
}

// progressOf returns a text that changes whenever work advances.
func progressOf(st adminapi.Status) string {
	text := fmt.Sprint(unfinished(st), st.Below, st.Chains)
	for _, s := range st.Stores {
		if s.Space != nil {
			text += fmt.Sprint(" ", s.Replicas, s.Space.Chunks, s.Space.ChunkBytes)
		}
	}
	return text
}

// settingsOf returns what only an accepted command may change.
func settingsOf(st adminapi.Status) string {
	text := fmt.Sprint("factor ", st.Factor)
	if c := st.Coding; c != nil {
		text += fmt.Sprint(", codes ", c.Code, c.Codes, c.IsDefault, c.Leaving != nil)
	}
	for _, s := range st.Stores {
		text += fmt.Sprintf(", %s %s", s.ID, s.Intent)
	}
	return text
}

// settle waits until all work has ended, and returns nil, or until it rests at an obstacle, and returns that.
func (l *life) settle() *adminapi.Obstacle {
	var progress string
	var named *adminapi.Obstacle
	began, changed := time.Now(), time.Now()
	for ; ; require.True(l.t, retry.Pause(l.ctx, time.Second), "interrupted") {
		st := l.status()
		if now := progressOf(st); now != progress {
			progress, changed = now, time.Now()
			l.plainStatus()
		}
		work, obstacle, quiet := unfinished(st), obstacleOf(st), time.Since(changed)
		switch {
		case work == "" && obstacle == nil:
			l.expect(named == nil, "", "the work has ended by itself, although the status named an obstacle: %+v", named)
			if quiet > time.Second {
				return nil
			}
		case obstacle != nil && quiet > quietTime:
			require.NotEmpty(l.t, work, "nothing is left to do, but the status names an obstacle: %+v", obstacle)
			return obstacle
		case obstacle != nil:
			named = obstacle
		case waitsToCodeNewFiles(st) && quiet > quietTime:
			text := l.plainStatus()
			l.expect(strings.Contains(text, "held up by the room on disk"), text, "the status does not say that files wait for room")
			return nil
		case waitsForUploads(st) && len(l.uploads) > 0:
			text := l.plainStatus()
			l.expect(strings.Contains(text, "upload"), text, "the status does not say that the move waits for uploads")
			l.note("  end the %d uploads that the move waits for", len(l.uploads))
			l.endUploads()
		}
		require.Less(l.t, quiet, patience, "%s, but nothing advances, and the status names no obstacle", work)
		require.Less(l.t, time.Since(began), 5*patience, "%s, and that does not end", work)
	}
}

var (
	waitAdvice = regexp.MustCompile(`Next: Wait|Wait for the repair`)
	// contradictions has pairs of sentences that cannot both be true.
	contradictions = [][2]*regexp.Regexp{
		{regexp.MustCompile(`Wait for the repair`), regexp.MustCompile(`is too small|cannot take|No other disk can take|works only up to`)},
		{regexp.MustCompile(`All files can be read and written`), regexp.MustCompile(`cannot be read\.|can fail`)},
		{regexp.MustCompile(`[Ff]iles survive the loss`), regexp.MustCompile(`may not survive|only one copy`)},
	}
	commandText = regexp.MustCompile("`[^`]*`|catena .*")
	jargon      = regexp.MustCompile(`\b(stores|[Tt]he store|nodes?|chains?|replicas?|voters?|tablets?)\b`)
)

// plainStatus returns the output of `catena status`, after checking that it is plain and agrees with itself.
func (l *life) plainStatus() string {
	text := l.run("status")
	for _, pair := range contradictions {
		one, other := pair[0].FindString(text), pair[1].FindString(text)
		l.expect(one == "" || other == "", text, "the status says both %q and %q", one, other)
	}
	word := jargon.FindString(commandText.ReplaceAllString(text, ""))
	l.expect(word == "", text, "the plain status says %q", word)
	return text
}

var roomText = regexp.MustCompile(`Room for about (\S+)|No room for large`)

// claimedRoom returns the size after "Room for about". It returns false if the status makes no such claim.
func (l *life) claimedRoom() (int64, bool) {
	found := roomText.FindStringSubmatch(l.plainStatus())
	if found == nil || found[1] == "" {
		return 0, found != nil
	}
	room, err := units.RAMInBytes(found[1])
	require.NoError(l.t, err)
	return room, true
}

var survivalText = regexp.MustCompile(`survive the loss of (?:any )?(\w+) (?:more )?disk|have (\w+) copies`)

// claimedLosses returns the number of lost disks that the files are said to survive, and the number with which the server goes on.
// The first line of the status is about the present. The forecast is too, once all work has ended.
func (l *life) claimedLosses() (survived, served int) {
	headline, _, _ := strings.Cut(l.plainStatus(), "\n")
	if found := survivalText.FindStringSubmatch(headline); found != nil && !strings.Contains(headline, "may ") {
		word := found[1] + found[2]
		n, err := strconv.Atoi(word)
		if err != nil {
			n = slices.Index([]string{"no", "one", "two", "three", "four", "five"}, word)
		}
		require.Positive(l.t, n, headline)
		if survived = n; found[2] != "" {
			survived--
		}
	}
	if st := l.status(); st.Layout != nil && unfinished(st) == "" {
		forecast := st.Layout.Present.Survives
		return max(survived, forecast.Disks), forecast.ServingDisks
	}
	return survived, 0
}
