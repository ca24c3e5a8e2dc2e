package tablet

import (
	"cmp"
	"slices"

	"catena/chain"
)

func (x *eval) putObject(a *PutObject) Answer {
	old := x.current(x.c.Key)
	if s := a.If.Check(old); s != StatusOK {
		return Answer{Status: s}
	}
	o := a.Object
	o.Unconverted = 0
	if !blobConforms(&o.Meta, &o.Layout, a.Manifest, o.PartSizes) {
		o.Unconverted = o.Size
	}
	ans := x.write(&o, old)
	if ans.Status == StatusOK {
		x.writeBytes(&o.Layout, a.Manifest, a.Bytes)
		x.recordCreation(ChangePut, &o)
	}
	return ans
}

// writeBytes writes the body or manifest row of a new blob.
func (x *eval) writeBytes(l *Layout, m *Manifest, bytes []byte) {
	switch l.Kind {
	case LayoutInline:
		x.body(bodyKey(x.c.Bucket, x.c.Key, l.Blob), bytes)
	case LayoutManifest:
		x.put(manifestKey(x.c.Bucket, x.c.Key, l.Blob), encManifest(m))
	}
}

func (x *eval) deleteObject(a *DeleteObject) Answer {
	d := a.asDeleteKey(x.c.Key)
	k := x.deleteKey(&d)
	return Answer{Status: k.Status, Existed: k.Existed, Marker: k.Marker, VersionID: x.markerID}
}

func (x *eval) deleteMany(a *DeleteMany) Answer {
	ans := Answer{Status: StatusOK, Keys: make([]KeyAnswer, len(a.Keys))}
	full := false
	for i := range a.Keys {
		k := &a.Keys[i]
		switch {
		case !x.contains(k.Key):
			ans.Keys[i].Status = RefusedTablet
		case full || x.size >= fullEntry || len(x.changes) >= fullEntryRows:
			ans.Keys[i].Status = RefusedEntryFull
		default:
			ans.Keys[i] = x.deleteKey(k)
			full = ans.Keys[i].Status == RefusedEntryFull // later deletes must not overtake this one
		}
	}
	ans.VersionID = x.markerID
	return ans
}

func (x *eval) createUpload(a *CreateUpload) Answer {
	key := uploadKey(x.c.Bucket, x.c.Key, a.ID)
	if x.get(key) != nil {
		return Answer{Status: PreconditionFailed, Detail: "the upload id is already in use"}
	}
	if x.read.tooManyUploads {
		return Answer{Status: TooManyUploads}
	}
	if a.Upload.Meta.Lock != (Lock{}) && !x.bucket.Lock.Enabled {
		return Answer{Status: NoObjectLock}
	}
	u := a.Upload
	if u.Initiated == 0 {
		u.Initiated = x.creationTime()
	}
	x.put(key, encUpload(&u))
	return Answer{Status: StatusOK, Modified: u.Initiated}
}

func (x *eval) putPart(a *PutPart) Answer {
	up := load(x, uploadKey(x.c.Bucket, x.c.Key, a.Upload), decUpload)
	if up == nil {
		return Answer{Status: NoSuchUpload}
	}
	key := partKey(x.c.Bucket, x.c.Key, a.Upload, a.Part.Number)
	if old := load(x, key, decPart); old != nil {
		x.drop(x.c.Key, &old.Layout)
	}
	p := a.Part
	p.Unconverted = !blobConforms(&up.Meta, &p.Layout, a.Manifest, nil)
	if p.Modified == 0 {
		p.Modified = x.wall
	}
	x.writeBytes(&p.Layout, a.Manifest, a.Bytes)
	x.put(key, encPart(&p))
	return Answer{Status: StatusOK, Modified: p.Modified, Rev: x.rev}
}

// parts returns part rows of an upload: those that Gather has read, updated by pending ones.
func (x *eval) parts(upload chain.ID128) map[uint32]*Part {
	parts := make(map[uint32]*Part, len(x.read.parts))
	keep := func(n uint32, v []byte) {
		p, err := decPart(v)
		if err != nil {
			x.failure = err.Error()
			return
		}
		parts[n] = p
	}
	for n, v := range x.read.parts {
		keep(n, v)
	}
	prefix := string(partPrefix(x.c.Bucket, x.c.Key, upload))
	for key, im := range x.m.overlay {
		if len(key) != len(prefix)+4 || key[:len(prefix)] != prefix {
			continue
		}
		k, err := parseRowKey([]byte(key))
		if err != nil {
			continue
		}
		x.dependsOn = max(x.dependsOn, im.seq)
		if im.deleted {
			delete(parts, k.number)
		} else {
			keep(k.number, im.value)
		}
	}
	return parts
}

// complete writes an object row, a manifest row and, if some parts were not listed, a release row.
// It deletes the upload row. It copies no data.
func (x *eval) complete(a *Complete) Answer {
	old := x.current(x.c.Key)
	up := load(x, uploadKey(x.c.Bucket, x.c.Key, a.Upload), decUpload)
	if up == nil {
		return x.completedBefore(a)
	}
	if s := a.If.Check(old); s != StatusOK {
		return Answer{Status: s}
	}
	have := x.parts(a.Upload)
	o := a.Object
	manifest, size, changed := listParts(up, a.Parts, have)
	switch {
	case changed != 0:
		return Answer{Status: PartChanged, Part: changed}
	case size != o.Size:
		return Answer{Status: SizeDiffers}
	}
	o.Parts = uint32(len(a.Parts))
	o.PartSizes = nil
	if len(manifest.Parts) <= MaxRowParts {
		o.PartSizes = manifest.Parts
	}
	o.Layout = Layout{Kind: LayoutUpload, Upload: a.Upload}
	o.Meta.Code, o.Meta.MinCoded = up.Meta.Code, up.Meta.MinCoded
	o.Unconverted = unconvertedBytes(manifest, have)
	ans := x.write(&o, old)
	if ans.Status != StatusOK {
		return ans
	}
	x.put(manifestKey(x.c.Bucket, x.c.Key, a.Upload), encManifest(manifest))
	x.delete(uploadKey(x.c.Bucket, x.c.Key, a.Upload))
	x.recordCreation(ChangeComplete, &o)
	if len(have) > len(a.Parts) {
		x.release(x.c.Key, &Release{Layout: o.Layout, KeepListed: true})
	}
	return ans
}

// completedBefore answers a Complete whose upload no longer exists. It returns success if a
// version is the result of that upload, so that a client's retry gets the correct answer
// even after its opID has expired.
func (x *eval) completedBefore(a *Complete) Answer {
	if old := findVersion(x, x.c.Bucket, x.c.Key, uploadName(a.Upload)).Object; old != nil && sameParts(a, old) {
		return Answer{Status: StatusOK, Rev: old.Rev, Modified: old.Modified, VersionID: old.VersionID, Existed: true}
	}
	return Answer{Status: NoSuchUpload}
}

// sameParts compares the parts of a Complete with those of an object, as far as the object's row
// contains them. For an object with many parts, only the manifest has their numbers.
func sameParts(a *Complete, o *Object) bool {
	if a.Object.ETag != o.ETag || len(a.Parts) != int(o.Parts) {
		return false
	}
	for i, p := range o.PartSizes {
		if a.Parts[i].Number != p.Number {
			return false
		}
	}
	return true
}

// listParts compares the named parts with the part rows. The manifest includes the parts' checksums
// if the upload specified their algorithm.
func listParts(up *Upload, named []NamedPart, have map[uint32]*Part) (m *Manifest, size int64, changed uint32) {
	m = &Manifest{Parts: make([]PartSize, len(named))}
	for i, n := range named {
		p := have[n.Number]
		if p == nil || p.Blob != n.Blob {
			return nil, 0, n.Number
		}
		m.Parts[i] = PartSize{Number: n.Number, Size: p.Size}
		if up.Algorithm != 0 && p.Checksum.Algorithm == up.Algorithm {
			m.Parts[i].Sum = p.Checksum.Sum
		}
		size += p.Size
	}
	return m, size, 0
}

// unconvertedBytes returns Object.Unconverted for the parts that a manifest lists.
func unconvertedBytes(m *Manifest, have map[uint32]*Part) (n int64) {
	for _, p := range m.Parts {
		if n > 0 || have[p.Number].Unconverted {
			n += p.Size
		}
	}
	return n
}

func (x *eval) abort(a *Abort) Answer {
	key := uploadKey(x.c.Bucket, x.c.Key, a.Upload)
	if x.get(key) == nil {
		return Answer{Status: NoSuchUpload}
	}
	x.delete(key)
	if len(x.parts(a.Upload)) > 0 {
		x.release(x.c.Key, &Release{Layout: Layout{Kind: LayoutUpload, Upload: a.Upload}})
	}
	return Answer{Status: StatusOK, Existed: true}
}

// releaseDone deletes the rows of parts whose chunks a worker has removed and, at the end, the
// release row. It deletes only rows that the release row covers.
func (x *eval) releaseDone(a *ReleaseDone) Answer {
	rel := load(x, a.Release, decRelease)
	if rel == nil {
		return Answer{Status: StatusOK}
	}
	l := &rel.Layout
	left := 0
	if l.Kind == LayoutUpload {
		left = x.releaseParts(rel, a.Parts)
	}
	if !a.Last || left > 0 {
		return Answer{Status: StatusOK}
	}
	switch {
	case l.Kind == LayoutManifest:
		x.delete(manifestKey(x.c.Bucket, x.c.Key, l.Blob))
	case l.Kind == LayoutUpload && !rel.KeepListed:
		x.delete(manifestKey(x.c.Bucket, x.c.Key, l.Upload))
	}
	x.delete(a.Release)
	return Answer{Status: StatusOK, Existed: true}
}

// releaseParts deletes the rows of the given parts and the rows that they refer to. It returns 0 if the release row covers
// no other parts.
func (x *eval) releaseParts(rel *Release, numbers []uint32) (left int) {
	upload := rel.Layout.Upload
	parts := x.parts(upload)
	if rel.KeepListed {
		x.removeListed(parts, upload)
	}
	for _, n := range numbers {
		p := parts[n]
		if p == nil {
			continue
		}
		delete(parts, n)
		x.delete(partKey(x.c.Bucket, x.c.Key, upload, n))
		switch p.Layout.Kind {
		case LayoutInline:
			x.delete(bodyKey(x.c.Bucket, x.c.Key, p.Layout.Blob))
		case LayoutManifest:
			x.delete(manifestKey(x.c.Bucket, x.c.Key, p.Layout.Blob))
		}
	}
	return len(parts)
}

// removeListed removes the parts listed in the upload's manifest. If there is no manifest, the
// object was deleted and all parts are released.
func (x *eval) removeListed(parts map[uint32]*Part, upload chain.ID128) {
	m := load(x, manifestKey(x.c.Bucket, x.c.Key, upload), decManifest)
	if m == nil {
		return
	}
	for _, p := range m.Parts {
		delete(parts, p.Number)
	}
}

// lists reports whether a manifest lists a part. Its parts are sorted.
func (m *Manifest) lists(n uint32) bool {
	_, ok := slices.BinarySearchFunc(m.Parts, n, func(p PartSize, n uint32) int { return cmp.Compare(p.Number, n) })
	return ok
}
