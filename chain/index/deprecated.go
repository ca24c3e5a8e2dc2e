package index

import (
	"catena/chain"
	"catena/chain/codec"
)

// Ask is a former name.
//
// Deprecated: use ConfigRequest.
type Ask = ConfigRequest

// Newer is a former name.
//
// Deprecated: use ConfigUpdate.
type Newer = ConfigUpdate

// Fetch is a former name.
//
// Deprecated: use FetchRequest.
type Fetch = FetchRequest

// Fetched is a former name.
//
// Deprecated: use FetchReply.
type Fetched = FetchReply

// Suspect is a former name.
//
// Deprecated: use DigestQuery.
type Suspect = DigestQuery

// Opinion is a former name.
//
// Deprecated: use DigestReply.
type Opinion = DigestReply

// Given is a former name.
//
// Deprecated: use ReadSet.
type Given = ReadSet

// Verdict is a former name.
//
// Deprecated: use Evaluation.
type Verdict = Evaluation

// HoldsHalf is a former name.
//
// Deprecated: use HoldsPartial.
const HoldsHalf = HoldsPartial

// HoldsHalfNoBase is a former name.
//
// Deprecated: use HoldsPartialNoBase.
const HoldsHalfNoBase = HoldsPartialNoBase

// MarshalConfig encodes a configuration as the state of a replica contains it.
//
// Deprecated: use MarshalState.
func MarshalConfig(c chain.Config) []byte { return configFormat.Marshal(&c) }

// UnmarshalConfig decodes the result of MarshalConfig.
//
// Deprecated: use UnmarshalState.
func UnmarshalConfig(b []byte) (c chain.Config, err error) {
	var e codec.Encoder
	e.Raw(stateConfig, b)
	err = codec.Fields("configuration", e.B, func(f codec.Field) error { return configFormat.Decode(&c, f) })
	return c, err
}
