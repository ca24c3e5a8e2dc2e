package tablet

import (
	"cmp"
	"crypto/md5"
	"slices"

	"catena/chain"
)

// keySalvage chooses the rows of one key that survive a salvage. Release rows never do: with a row missing, one could cover
// live parts. The orphan scan removes their chunks instead.
type keySalvage struct {
	*Salvage
	*rowFinder
	result Correction
	kept   map[string]bool
	// ids has the ids of the kept versions, and newest is the newest of them.
	ids    map[string]bool
	newest version
	// hasOwner has the Object.Birth of each version whose bytes belong to a row that stays.
	hasOwner map[uint64]bool
	// isUnclear is set if a row of the key is malformed, or a manifest lacks parts. It may need any body, part or manifest, so these all stay.
	isUnclear bool
}

// foundVersion is a version with its row.
type foundVersion struct {
	version
	row       []byte
	isCertain bool
}

func (s *Salvage) correctKey(rows *rowFinder, first []byte) Correction {
	x := &keySalvage{
		Salvage: s, rowFinder: rows, kept: map[string]bool{}, ids: map[string]bool{}, hasOwner: map[uint64]bool{},
		result: Correction{Bucket: rows.bucket, Key: rows.key, Row: first},
	}
	x.eachRow(func(row, value []byte) { x.isUnclear = x.isUnclear || checkRow(row, value) != nil },
		kindCurrent, kindVersion, kindKept, kindPart, kindManifest)
	for _, v := range x.versions() {
		x.keepVersion(v)
	}
	x.addDeleteMarker()
	x.salvageKeptRows()
	x.eachRow(x.keepUpload, kindUpload, kindPart)
	if x.isUnclear {
		x.eachRow(func(row, _ []byte) { x.keep(row) }, kindBody, kindPart, kindManifest)
	}
	x.eachRow(x.deleteUnlessKept, objectKinds...)
	return x.result
}

// versions returns the certain versions and then the others, each newest first. The earlier one wins a conflict.
func (x *keySalvage) versions() []foundVersion {
	var certain, others []foundVersion
	x.eachRow(func(row, value []byte) {
		o, err := decObject(value)
		v := foundVersion{version{o, rowKind(row[0]) == kindCurrent}, row, x.IsCertain(row)}
		x.result.Uncertain = x.result.Uncertain || !v.isCertain
		switch {
		case !v.isCertain && !x.KeepUncertain:
		case err != nil: // Audit reports it
			x.keep(row)
		case v.isCertain:
			certain = append(certain, v)
		default:
			others = append(others, v)
		}
	}, kindCurrent, kindVersion)
	slices.SortStableFunc(others, func(a, b foundVersion) int { return cmp.Compare(b.Rev, a.Rev) })
	return append(certain, others...)
}

func (x *keySalvage) keep(rows ...[]byte) {
	for _, row := range rows {
		x.kept[string(row)] = true
	}
}

func (x *keySalvage) keepVersion(v foundVersion) {
	isNewest := x.newest.Object == nil || v.Rev > x.newest.Rev
	if x.ids[v.VersionID] || x.newest.isCurrent && v.Rev >= x.newest.Rev { // a lost entry has moved or deleted it
		return
	}
	rows, ok := x.contentRows(v.Object)
	if !ok && !x.isUnclear || v.isCurrent && !isNewest {
		x.result.Incomplete = true
		return
	}
	x.keep(append(rows, v.row)...)
	x.ids[v.VersionID], x.hasOwner[v.Birth()] = true, true
	if isNewest {
		x.newest = v.version
	}
	if !v.isCurrent {
		for _, name := range v.lookupNames() {
			x.put(lookupKey(x.bucket, x.key, name), encLookup(lookup{v.Rev}))
		}
	}
}

func (x *keySalvage) put(row, value []byte) {
	x.keep(row)
	if !slices.Equal(x.get(row), value) {
		x.result.Puts = append(x.result.Puts, Put{Key: row, Value: value})
	}
}

// addDeleteMarker adds a delete marker if the newest version is lost. That may have been a marker, so no older one may take its place.
func (x *keySalvage) addDeleteMarker() {
	v := x.newest
	if v.Object == nil || v.isCurrent || v.DeleteMarker {
		return
	}
	rev := v.Rev + 1 // at most that of the lost version
	var op chain.OpID
	for x.ids[newVersionID(rev, op)] { // a marker from the salvage of another cluster was imported
		op[len(op)-1]++
	}
	marker := &Object{Rev: rev, VersionID: newVersionID(rev, op), DeleteMarker: true, Modified: x.NowMs, Meta: Meta{Owner: v.Meta.Owner}}
	x.put(versionKey(x.bucket, x.key, rev), encObject(marker))
	x.result.Incomplete = true
}

// layoutRows returns the body or manifest row of a layout, if it has one. These rows are immutable, so they need not be certain.
func (x *keySalvage) layoutRows(l *Layout) (rows [][]byte, ok bool) {
	if row := x.dependentOf(l); row != nil {
		return [][]byte{row}, x.has(row)
	}
	return nil, true
}

// contentRows returns the rows that a version needs. A lost entry may have replaced an uncertain part, so the ETag must confirm it.
func (x *keySalvage) contentRows(o *Object) (rows [][]byte, ok bool) {
	if rows, ok = x.layoutRows(&o.Layout); !ok || o.Layout.Kind != LayoutUpload {
		return rows, ok
	}
	m := load(x, rows[0], decManifest)
	if m == nil {
		return nil, false
	}
	x.isUnclear = x.isUnclear || PartList{sizes: m.Parts}.Check(o) != nil
	sums, areCertain, offset := md5.New(), true, int64(0)
	for _, listed := range m.Parts {
		row := partKey(x.bucket, x.key, o.Layout.Upload, listed.Number)
		p, partRows := x.completePart(row)
		if p == nil && listed.Size == 0 { // as in Audit
			continue
		}
		if p == nil || p.Size > 0 && !o.AgreesWith(&p.Layout, offset) { // encryption keeps the ETag
			return nil, false
		}
		offset += p.Size
		sums.Write(p.MD5[:])
		rows, areCertain = append(rows, partRows...), areCertain && x.IsCertain(row)
	}
	return rows, areCertain || o.ContentETag() == MultipartETag(sums.Sum(nil), len(m.Parts))
}

// completePart returns a part and all its rows, or nil if one is missing.
func (x *keySalvage) completePart(row []byte) (*Part, [][]byte) {
	if p := load(x, row, decPart); p != nil {
		if rows, ok := x.layoutRows(&p.Layout); ok {
			return p, append(rows, row)
		}
	}
	return nil, nil
}

// keepUpload keeps the certain rows of unfinished uploads. An uncertain upload may be complete, and its abort would then destroy a version.
func (x *keySalvage) keepUpload(row, _ []byte) {
	switch k, _, _ := splitRowKey(row); {
	case k.kind == kindPart && !x.kept[string(uploadKey(x.bucket, x.key, k.id))]: // it belongs to a version, a release or a removed upload
	case !x.IsCertain(row):
		x.result.Incomplete = true
	case k.kind == kindUpload:
		x.keep(row)
	default:
		p, rows := x.completePart(row)
		x.keep(rows...)
		x.result.Incomplete = x.result.Incomplete || p == nil
	}
}

func (x *keySalvage) deleteUnlessKept(row, _ []byte) {
	if !x.kept[string(row)] {
		x.result.Incomplete = x.result.Incomplete || x.isTraceOfLoss(row)
		x.result.Deletes = append(x.result.Deletes, row)
	}
}

// isTraceOfLoss reports whether an unused row may be all that is left of a version or upload.
func (x *keySalvage) isTraceOfLoss(row []byte) bool {
	isStaleLeftover := len(x.kept) > 0 && !x.IsCertain(row)
	return !x.result.Uncertain && !isStaleLeftover && !x.hasKind(kindRelease)
}
