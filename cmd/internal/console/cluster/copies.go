package cluster

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
)

// drawing is a chain or a coding group with some pieces of an object.
type drawing struct {
	// Piece is the first of Count pieces, which have Bytes in all.
	adminapi.Piece
	Count   int
	Bytes   int64
	Members []member
}

// member is a place in a chain or group. Store is empty if it is vacant.
type member struct {
	adminapi.PieceCopy
	Role, Path string
	Level      status.Level
}

var copyLevels = map[string]status.Level{adminapi.CopyUnknown: status.Warning, adminapi.CopyMissing: status.Danger, adminapi.CopyDamaged: status.Danger}

func membersOf(st adminapi.Status, p adminapi.Piece) (out []member) {
	for i, c := range p.Copies {
		d, _ := findDisk(st, c.Store) // a store that is newer than the status has no path
		out = append(out, member{c, roleOf(p, i), d.Name, copyLevels[c.State]})
	}
	for len(out) < max(p.Factor, 1) {
		out = append(out, member{PieceCopy: adminapi.PieceCopy{State: adminapi.CopyMissing}, Role: "Vacant", Level: status.Danger})
	}
	return out
}

func roleOf(p adminapi.Piece, i int) string {
	switch shard := p.Copies[i].Shard; {
	case shard != nil && *shard < int(p.Code.K):
		return fmt.Sprint("Data ", *shard)
	case shard != nil:
		return fmt.Sprint("Parity ", *shard)
	case len(p.Copies) == 1:
		return "Head and tail"
	case i == 0:
		return "Head"
	case i == len(p.Copies)-1:
		return "Tail"
	}
	return "Middle"
}

// drawingsOf draws the pieces of a chain once, unless their copies differ in state. It also returns the worst level.
func drawingsOf(st adminapi.Status, pieces []adminapi.Piece) (out []*drawing, worst status.Level) {
	known := map[string]*drawing{}
	for _, p := range pieces {
		members, key := membersOf(st, p), fmt.Sprint(p.Kind, p.Chain)
		for _, m := range members {
			key, worst = key+fmt.Sprint(m.Store, m.State, m.Verified.IsZero()), max(worst, m.Level)
		}
		if known[key] == nil {
			known[key] = &drawing{Piece: p, Members: members}
			out = append(out, known[key])
		}
		known[key].Count++
		known[key].Bytes += p.Size
	}
	return out, worst
}

// copiesPages has the addresses of a page of copies and of its neighbours. They are empty where there is no such page.
type copiesPages struct{ Previous, Current, Next string }

// copiesPagesOf returns the addresses around a page. A page ends after some chunks or some time, so its beginning cannot be
// computed from its end. The address therefore has the offsets of the earlier pages.
func copiesPagesOf(in adminapi.ObjectRequest, earlier []string, next int64) (pages copiesPages) {
	address := func(offset any, earlier []string) string {
		return web.URL("copies", "bucket", in.Bucket, "key", in.Key, "version", in.VersionID, "offset", offset, "earlier", strings.Join(earlier, " "))
	}
	pages.Current = address(in.Offset, earlier)
	if last := len(earlier) - 1; last >= 0 {
		pages.Previous = address(earlier[last], earlier[:last])
	} else if in.Offset > 0 {
		pages.Previous = address(0, nil)
	}
	if next > 0 {
		pages.Next = address(next, append(earlier, fmt.Sprint(in.Offset)))
	}
	return pages
}

func showCopies(r request) error { return renderCopies(r, false) }

func verifyCopies(r request) error { return renderCopies(r, true) }

func renderCopies(r request, verify bool) (err error) {
	in := adminapi.ObjectRequest{Bucket: r.FormValue("bucket"), Key: r.FormValue("key"), VersionID: r.FormValue("version"), Verify: verify}
	if in.Offset, err = strconv.ParseInt(cmp.Or(r.FormValue("offset"), "0"), 10, 64); err != nil {
		return web.Errorf(http.StatusBadRequest, "The offset must be a number of bytes.")
	}
	data := fields{"Request": in}
	if in.Bucket == "" && in.Key == "" {
		return r.render("copies", data)
	}
	object, err := adminapi.OpObject.Call(r.Context(), r.admin, in)
	if err != nil && verify {
		return err
	}
	data["Object"], data["Error"] = object, err
	data["Pages"] = copiesPagesOf(in, strings.Fields(r.FormValue("earlier")), object.Next)
	data["Drawings"], data["Level"] = drawingsOf(r.status, object.Pieces)
	return r.render("copies", data)
}
