package tablet

import (
	"bytes"
	"slices"

	"catena/chain"
	"catena/chain/codec"
)

// This file has the tablets' part of the proof that no row names a code. See "Leaving a code" in ../CODING.md.
// It needs chain.FeatureLayouts.

// CodeFence makes a tablet refuse the late commit of chunks that were written before their groups were fenced. As an action, it
// adds itself to the Range of the tablet that owns Command.Key.
type CodeFence struct {
	Code chain.Code
	// LastChain is not below the id of any group of the code. If the code is enabled again later, its groups have higher ids.
	LastChain chain.ChainID
	// Time is that of the fence's entry, and exceeds all earlier stamps. The head sets it. Later stamps pass, because the cluster may
	// keep the code after all.
	Time int64
}

func (*CodeFence) isAction() {}

func (x *eval) fenceCode(a *CodeFence) Answer {
	next := *x.m.keys
	if next.Child != nil { // the child inherits the fences, so they must not change during the split
		return Answer{Status: RefusedTablet}
	}
	x.time = max(x.time, x.m.time+1)
	next.Fences = slices.DeleteFunc(slices.Clone(next.Fences), func(f CodeFence) bool { return f.Code == a.Code })
	fence := CodeFence{Code: a.Code, LastChain: a.LastChain, Time: x.time}
	for _, old := range x.m.keys.Fences {
		if old.Code == a.Code { // a delayed command must not weaken a newer fence
			fence.LastChain = max(fence.LastChain, old.LastChain)
		}
	}
	next.Fences = append(next.Fences, fence)
	x.put(rangeKey(), encRange(&next))
	return Answer{Status: StatusOK}
}

// refuses reports whether a command has a chunk from before the fence in one of its groups.
func (f *CodeFence) refuses(c *Command) bool {
	return c.Stamp < f.Time && slices.ContainsFunc(c.newExtents(), func(e Extent) bool { return e.Code == f.Code && e.Chain <= f.LastChain })
}

// newExtents returns the extents that a command adds to the rows. All other actions only move extents between the rows of a key.
func (c *Command) newExtents() []Extent {
	var l *Layout
	var m *Manifest
	switch a := c.Action.(type) {
	case *PutObject:
		l, m = &a.Object.Layout, a.Manifest
	case *PutPart:
		l, m = &a.Part.Layout, a.Manifest
	case *Convert:
		l, m = &a.Layout, a.Manifest
	default:
		return nil
	}
	if l.Kind == LayoutManifest {
		return m.Extents
	}
	return l.Extents
}

// AskCodeUsers requests a page of the rows that name one of some codes, in Result.CodeUsers. It begins at Query.Bucket and Query.Key,
// and crosses buckets. A page covers all rows of its keys in one snapshot, so it cannot miss a chunk that moves between them.
type AskCodeUsers struct {
	Codes []chain.Code
	// MaxSteps limits the rows of each kind, but a page never ends within a key. It is as in AskList.
	MaxSteps int
}

func (AskCodeUsers) isAsk() {}

// CodeUsersResult is a page of rows. It may omit some, but it is empty only if its keys have none.
type CodeUsersResult struct {
	Users []CodeUser
	// Next is the first owner key after the page. It is empty after the last key of the last tablet.
	Next []byte
}

// UserKind is the kind of a CodeUser. Nodes exchange these numbers.
type UserKind uint8

// The kinds.
const (
	// UserUnmarked is a current, noncurrent or kept version that should have the code.
	UserUnmarked UserKind = 1
	// UserMarked is a version that should have another code, and still has chunks in this one.
	UserMarked  UserKind = 2
	UserUpload  UserKind = 3
	UserRelease UserKind = 4
)

// CodeUser is a row that has chunks in a code, or would get some.
type CodeUser struct {
	Kind   UserKind
	Bucket chain.BucketID
	// NamedVersion has only the key, unless the row is a version.
	NamedVersion
	// Size is that of a version, and Time that of a release.
	Size, Time int64
}

// usersPerKind is the number of rows of one kind after which a page ends with their key. It has at most twice as many.
const usersPerKind = 100

// codeUsers answers AskCodeUsers. Each kind of row may shorten the page for those before it.
func (x *queryRun) codeUsers(a AskCodeUsers) {
	out := &CodeUsersResult{Next: x.v.Tablet.End}
	x.res.CodeUsers = out
	for _, kind := range []rowKind{kindCurrent, kindVersion, kindKept, kindUpload, kindRelease} {
		lo, hi := span(kind, &x.v.Tablet, x.q.Owner(), out.Next)
		if bytes.Compare(lo, hi) >= 0 {
			continue
		}
		var last rowKey
		steps, found, isFull := x.budget(a.MaxSteps), 0, false
		x.fail(x.r.Scan(lo, hi, func(row, value []byte) bool {
			k, err := parseRowKey(row)
			if isFull && (k.bucket != last.bucket || k.key != last.key) {
				out.Next = chain.OwnerKey(k.bucket, k.key)
				return false
			}
			ofKey := &queryRun{q: &Query{Bucket: k.bucket, Key: k.key}, v: x.v, r: x.r, err: err}
			if u := ofKey.codeUser(kind, k.id, value, a.Codes); u.Kind != 0 && found < 2*usersPerKind {
				out.Users, found = append(out.Users, u), found+1
			}
			x.fail(ofKey.err)
			last, isFull = k, steps.spend() || isFull || found >= usersPerKind
			return x.err == nil
		}))
	}
	out.Users = slices.DeleteFunc(out.Users, func(u CodeUser) bool {
		return len(out.Next) > 0 && bytes.Compare(chain.OwnerKey(u.Bucket, u.Key), out.Next) >= 0
	})
}

// codeUser examines a row of the query's key. The kind of the result is zero unless the row names one of the codes.
func (x *queryRun) codeUser(kind rowKind, id chain.ID128, value []byte, codes []chain.Code) CodeUser {
	u := CodeUser{Bucket: x.q.Bucket, NamedVersion: NamedVersion{Key: x.q.Key}}
	switch kind {
	case kindUpload:
		up, err := decUpload(value)
		x.fail(err)
		if err == nil && (slices.Contains(codes, up.Meta.Code) || x.hasChunksIn(&Layout{Kind: LayoutUpload, Upload: id}, codes)) {
			u.Kind = UserUpload
		}
	case kindRelease:
		r, err := decRelease(value)
		x.fail(err)
		if err == nil && x.hasChunksIn(&r.Layout, codes) {
			u.Kind, u.Time = UserRelease, r.Time
		}
	default:
		o, err := decObject(value)
		if err != nil {
			x.fail(err)
			return u
		}
		u.NamedVersion, u.Size = namedVersion(kind, x.q.Key, o), o.Size
		// A small version keeps the code in its row, where that has no effect.
		if slices.Contains(codes, o.Meta.Code) && (o.Size >= o.Meta.MinCoded.Bytes() || o.Unconverted > 0) {
			u.Kind = UserUnmarked
		} else if x.hasChunksIn(&o.Layout, codes) {
			u.Kind = UserMarked
		}
	}
	return u
}

// hasChunksIn reports whether a layout of the query's key has a chunk in one of the codes. All part rows of an upload count.
func (x *queryRun) hasChunksIn(l *Layout, codes []chain.Code) (has bool) {
	extents := l.Extents
	switch l.Kind {
	case LayoutManifest:
		if m := manifest(x, l.Blob, decManifest); m != nil {
			extents = m.Extents
		}
	case LayoutUpload:
		x.scanParts(l.Upload, partPrefix(x.q.Bucket, x.q.Key, l.Upload), func(p *Part) bool {
			has = x.hasChunksIn(&p.Layout, codes)
			return !has
		})
	}
	return has || slices.ContainsFunc(extents, func(e Extent) bool { return slices.Contains(codes, e.Code) })
}

func (f *CodeFence) fields(e *enc) {
	e.code(1, f.Code)
	e.Uint(2, uint64(f.LastChain))
	e.Sint(3, f.Time)
}

func (f *CodeFence) field(in codec.Field) error {
	switch in.Num {
	case 1:
		return decCode(&f.Code, in)
	case 2:
		return in.Uint((*uint64)(&f.LastChain))
	case 3:
		return in.Sint(&f.Time)
	}
	return nil
}

func askCodeUsersSchema(v *codec.Visitor, a *AskCodeUsers) {
	codec.List(v, 1, &a.Codes, func(v *codec.Visitor, c *chain.Code) {
		codec.Uint(v, 1, &c.K)
		codec.Uint(v, 2, &c.M)
	})
	codec.Int(v, 2, &a.MaxSteps)
}

func codeUsersResultSchema(v *codec.Visitor, r *CodeUsersResult) {
	codec.List(v, 1, &r.Users, func(v *codec.Visitor, u *CodeUser) {
		codec.Uint(v, 1, &u.Kind)
		v.ID(2, &u.Bucket)
		codec.Nested(v, 3, &u.NamedVersion, NamedVersionSchema)
		codec.Int(v, 4, &u.Size)
		codec.Int(v, 5, &u.Time)
	})
	v.Bytes(2, &r.Next)
}
