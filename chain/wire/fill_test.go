package wire

import (
	"errors"
	"fmt"
	"hash/fnv"
	"reflect"

	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
)

// The dynamic types of each interface. TestListsAreComplete compares them with the source.
var (
	indexMessages = []any{
		&index.Hello{}, &index.Welcome{}, &index.Append{}, &index.Ack{}, &index.Reset{}, &index.FetchRequest{},
		&index.FetchReply{}, &index.Resume{}, &index.Offer{}, &index.PageRequest{}, &index.PageReply{},
		&index.LeaseRequest{}, &index.LeaseGrant{}, &index.HandBack{}, &index.DigestQuery{}, &index.DigestReply{},
		&index.ConfigRequest{}, &index.ConfigUpdate{},
	}
	dataMessages = []any{data.Hello{}, data.Packet{}, data.Ack{}, data.Datagram{}}
	bodies       = []any{
		data.MsgOpen{}, data.MsgFrame{}, data.MsgSeal{}, data.MsgAbort{}, data.MsgSkip{}, data.MsgClone{},
		data.MsgRemove{}, data.MsgProbe{}, data.MsgFeed{}, data.MsgBacklog{}, data.MsgOpened{}, data.MsgDone{},
		data.MsgFailed{}, data.MsgJoin{}, data.MsgScanned{}, data.MsgBacklogDone{}, data.MsgList{}, data.MsgPage{},
		data.MsgFetch{}, data.MsgPiece{}, data.MsgPoll{},
	}
	calls = []any{
		Propose{}, Query{}, OpenChunk{}, WriteChunk{}, SealChunk{}, AbortChunk{}, CloneChunk{}, RemoveChunks{},
		ProbeChain{}, ReadChunk{}, ListChunks{}, LostChunks{}, MemberRequest{}, CopyRequest{}, CheckDisks{}, PutChunk{}, OrderRequest{},
	}
	asks = []any{
		tablet.AskTime{}, tablet.AskBucket{}, tablet.AskObject{}, tablet.AskParts{}, tablet.AskPartList{},
		tablet.AskUpload{}, tablet.AskList{}, tablet.AskUploads{}, tablet.AskRecord{}, tablet.AskRecords{},
		tablet.AskReleases{}, tablet.AskRelease{}, tablet.AskUnreferenced{},
		tablet.AskVersions{}, tablet.AskUsage{}, tablet.AskSetting{}, tablet.AskExpired{}, tablet.AskIdentities{},
		tablet.AskHold{}, tablet.AskMarkDamaged{}, tablet.AskUnconverted{}, tablet.AskUnfinished{}, tablet.AskBuckets{},
		tablet.AskChanges{}, tablet.AskChangeList{}, tablet.AskActivity{}, tablet.AskBacklogs{}, tablet.AskKept{}, tablet.AskCodeUsers{},
	}
	actions = []any{
		&tablet.PutObject{}, &tablet.DeleteObject{}, &tablet.DeleteMany{}, &tablet.CreateUpload{}, &tablet.PutPart{},
		&tablet.Complete{}, &tablet.Abort{}, &tablet.ReleaseDone{}, &tablet.Empty{}, &tablet.SetRecord{}, &tablet.SetBucket{},
		&tablet.UpdateObject{}, &tablet.SetSetting{}, &tablet.CountUsage{}, &tablet.SetIdentities{}, &tablet.SetCode{}, &tablet.Convert{},
		&tablet.AbortIdle{}, &tablet.RestoreRecord{}, &tablet.EditChanges{}, &tablet.Reinstate{}, &tablet.DropKept{}, &tablet.CodeFence{},
	}
)

// notSent are the fields that stay in their process.
var notSent = map[string]bool{"Answer.Unused": true}

// filler sets every field of a value, exported or not. A field's value depends only on its path, so a new
// field does not change the others. With seed 0, no field is zero. Other seeds vary the values, and clear
// some bools, which shows whether two of them are confused.
type filler struct {
	seed int
	// types are the dynamic types of the interfaces on the way down, outermost first.
	types []any
}

func (f filler) fill(v reflect.Value, path string) {
	h := fnv.New64a()
	fmt.Fprint(h, f.seed, path)
	n := h.Sum64() >> 8
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(f.seed == 0 || n%2 == 0)
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(n%(1<<30)) + 1)
	case reflect.Uint8:
		v.SetUint(n%uint64(tablet.LayoutUpload) + 1) // the narrowest range that a decoder checks
	case reflect.Uint32:
		v.SetUint(n%tablet.MaxParts + 1)
	case reflect.Uint64:
		v.SetUint(n | 1)
	case reflect.String:
		v.SetString(fmt.Sprintf("%04x", n%(1<<16)))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem(), path)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			f.fill(v.Index(i), fmt.Sprint(i, path))
		}
	case reflect.Struct:
		f.fillStruct(v, path)
	case reflect.Interface:
		f.fillInterface(v, path)
	default:
		panic(fmt.Sprintf("cannot fill %s of type %s", path, v.Type()))
	}
}

func (f filler) fillStruct(v reflect.Value, path string) {
	for i := range v.NumField() {
		field := v.Type().Field(i)
		if !notSent[v.Type().Name()+"."+field.Name] {
			f.fill(reflect.NewAt(field.Type, v.Field(i).Addr().UnsafePointer()).Elem(), field.Name+"."+path)
		}
	}
}

func (f filler) fillInterface(v reflect.Value, path string) {
	if v.Type() == reflect.TypeFor[error]() {
		v.Set(reflect.ValueOf(errors.New("damaged")))
		return
	}
	x := reflect.New(reflect.TypeOf(f.types[0])).Elem()
	filler{f.seed, f.types[1:]}.fill(x, path)
	v.Set(x)
}

func filled[T any](seed int, types ...any) (x T) {
	filler{seed, types}.fill(reflect.ValueOf(&x).Elem(), "")
	return x
}
