package operator

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

type threeCopies struct {
	dropped bool
	err     error
}

// Quarantine returns two copies in chain 7, and one in chain 8, which lacks a member.
func (f *threeCopies) Quarantine(_ context.Context, s adminapi.Selection, max int) (adminapi.Quarantine, error) {
	out := adminapi.Quarantine{BelowFactor: []chain.ChainID{}, Listed: []adminapi.QuarantinedCopy{}}
	for _, c := range []chain.ChainID{7, 7, 8} {
		if f.dropped || s.Chain != 0 && s.Chain != c {
			continue
		}
		out.Copies, out.Bytes = out.Copies+1, out.Bytes+100
		if c == 8 {
			out.BelowFactor = append(out.BelowFactor, c)
		}
		if len(out.Listed) < max {
			out.Listed = append(out.Listed, adminapi.QuarantinedCopy{Chain: c})
		}
	}
	return out, f.err
}

func (f *threeCopies) DropQuarantined(context.Context, adminapi.Selection, bool) error {
	f.dropped = true
	return nil
}

func TestListCopies(t *testing.T) {
	for in, listed := range map[adminapi.QuarantineRequest]int{
		{}: 3, {Max: 1}: 1, {Selector: adminapi.Selector{Chain: 7}}: 2, {Selector: adminapi.Selector{Chunk: "0102030405060708090a0b0c0d0e0f10:3"}}: 3,
	} {
		out, err := ListCopies(t.Context(), &threeCopies{}, in)
		require.NoError(t, err)
		require.Len(t, out.Listed, listed, "%+v", in)
	}
}

func TestCountsCoverTheCopiesThatAreNotListed(t *testing.T) {
	all, err := ListCopies(t.Context(), &threeCopies{}, adminapi.QuarantineRequest{})
	require.NoError(t, err)
	require.Equal(t, 3, all.Copies)
	require.EqualValues(t, 300, all.Bytes)
	require.Equal(t, []chain.ChainID{8}, all.BelowFactor)

	some, err := ListCopies(t.Context(), &threeCopies{}, adminapi.QuarantineRequest{Selector: adminapi.Selector{Chain: 7}, Max: 1})
	require.NoError(t, err)
	require.Equal(t, 2, some.Copies)
}

func TestADryRunNamesTheChainsThatLackAMember(t *testing.T) {
	out, err := DropCopies(t.Context(), &threeCopies{}, adminapi.DropRequest{All: true, DryRun: true})
	require.NoError(t, err)
	require.Equal(t, adminapi.DropResponse{Copies: 3, Bytes: 300, BelowFactor: []chain.ChainID{8}}, out)
}

func TestNothingIsDroppedWithoutALeader(t *testing.T) {
	q := &threeCopies{err: adminapi.ErrUnavailable}
	_, err := DropCopies(t.Context(), q, adminapi.DropRequest{All: true, AcceptDataLoss: true})
	require.ErrorIs(t, err, adminapi.ErrUnavailable)
	require.False(t, q.dropped)
}

func TestDropCopies(t *testing.T) {
	for _, tt := range []struct {
		in      adminapi.DropRequest
		copies  int
		refusal string
		dropped bool
	}{
		{in: adminapi.DropRequest{All: true, DryRun: true}, copies: 3},
		{in: adminapi.DropRequest{All: true}, refusal: "chain 8 lacks a member"},
		{in: adminapi.DropRequest{Selector: adminapi.Selector{Chain: 9}}},
		{in: adminapi.DropRequest{Selector: adminapi.Selector{Chain: 7}}, copies: 2, dropped: true},
		{in: adminapi.DropRequest{All: true, AcceptDataLoss: true}, copies: 3, dropped: true},
	} {
		q := &threeCopies{}
		out, log, err := send(t, adminapi.OpDrop, tt.in, func(ctx context.Context, in adminapi.DropRequest) (adminapi.DropResponse, error) {
			return DropCopies(ctx, q, in)
		})
		if tt.refusal == "" {
			require.NoError(t, err)
		} else {
			require.ErrorAs(t, err, new(*adminapi.Refusal))
			require.ErrorContains(t, err, tt.refusal)
		}
		require.Equal(t, tt.copies, out.Copies, "%+v", tt.in)
		require.EqualValues(t, 100*tt.copies, out.Bytes)
		require.Zero(t, out.Left)
		require.Equal(t, tt.dropped, q.dropped, "%+v", tt.in)
		require.Equal(t, tt.dropped, strings.Contains(log, "access_key=OPERATOR"), "who dropped them is logged")
	}
}
