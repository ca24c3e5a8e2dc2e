package tablet

import "catena/chain/codec"

func (e *enc) migration(n codec.Number, m *Migration) {
	if *m == (Migration{}) {
		return
	}
	e.require(flagImport)
	e.msg(n, func(e *enc) {
		e.Uint(1, uint64(m.State))
		e.Uint(2, m.Run)
		e.String(3, m.Source)
		e.Sint(4, m.Began)
		e.Sint(5, m.Finished)
		if m.IsReplication {
			e.require(flagChanges)
		}
		e.Bool(6, m.IsReplication)
		e.Sint(7, m.Keep)
		e.Sint(8, m.Shared)
	})
}

func (m *Migration) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint8((*uint8)(&m.State))
	case 2:
		return f.Uint(&m.Run)
	case 3:
		return f.String(&m.Source, maxName)
	case 4:
		return f.Sint(&m.Began)
	case 5:
		return f.Sint(&m.Finished)
	case 6:
		return f.Bool(&m.IsReplication)
	case 7:
		return f.Sint(&m.Keep)
	case 8:
		return f.Sint(&m.Shared)
	}
	return nil
}

func (e *enc) foreign(n codec.Number, v *Foreign) {
	if *v != (Foreign{}) {
		e.require(flagImport)
		e.msg(n, func(e *enc) { e.etag(1, v.ContentETag); e.Bool(2, v.HidesParts) })
	}
}

func (v *Foreign) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return decETag(&v.ContentETag, f)
	case 2:
		return f.Bool(&v.HidesParts)
	}
	return nil
}

func (e *enc) run(n codec.Number, run uint64) {
	if run != 0 {
		e.require(flagImport)
		e.Uint(n, run)
	}
}
