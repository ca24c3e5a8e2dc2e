package objects

import (
	"cmp"
	"errors"

	"catena/cmd/internal/console/web"
)

const errUncovers refusal = "Its newest version or delete marker stays too, so that no older one takes its place."

// purge deletes all versions of keys. The newest entry of a key goes last, and only if all others are gone. So neither a lock nor an
// interruption makes clients read an older version, or one that was deleted.
type purge struct {
	*bulk
	// newest has the entries that wait for the older ones of their keys.
	newest []entry
	// hasRest has the keys among them of which an older entry was refused.
	hasRest map[string]bool
}

// purge performs one round.
func (b *bulk) purge(r *web.Request, s selection) error {
	p := purge{bulk: b, hasRest: map[string]bool{}}
	err := b.walk(r, s, p.deleteBatch)
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	return cmp.Or(p.finish(r, len(p.newest)), err)
}

func (p *purge) deleteBatch(r *web.Request, batch []entry) (err error) {
	var older []entry
	for _, e := range batch {
		if e.IsLatest {
			p.newest = append(p.newest, e)
		} else {
			older = append(older, e)
		}
	}
	for _, res := range p.remove(r, older) {
		if res.Err != nil {
			p.hasRest[res.ObjectName] = true
		}
		err = cmp.Or(err, p.note(res.ObjectName, res.Err))
	}
	if err != nil {
		return err
	}
	return p.finish(r, max(len(p.newest)-1, 0)) // the next batch may have more of the last key
}

// finish deletes the first n of the entries that wait.
func (p *purge) finish(r *web.Request, n int) (err error) {
	var last []entry
	for _, e := range p.newest[:n] {
		if p.hasRest[e.Key] {
			err = cmp.Or(err, p.note(e.Key, errUncovers))
		} else {
			last = append(last, e)
		}
		delete(p.hasRest, e.Key)
	}
	p.newest = p.newest[n:]
	return cmp.Or(err, p.delete(r, last))
}

func purgeSelection(r *web.Request, s selection) error {
	b := &bulk{verb: "Deleted", noun: "version", hasVersions: true}
	if r.Confirmed() {
		return b.run(r, s.folder, func() error { return b.purge(r, s) })
	}
	lost, err := s.describe(r, true)
	if err != nil {
		return err
	}
	return r.Confirm(web.Confirmation{
		Title: "Delete all versions of " + s.title() + "?", Text: "This includes the current versions, and cannot be undone. You will lose:", Lost: lost,
		Action: "Delete all versions", Phrase: "delete", Back: s.URL("objects"),
	})
}
