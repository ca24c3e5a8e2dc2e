package tablet

import "catena/chain/codec"

// AskReferenced is a former name.
//
// Deprecated: use AskUnreferenced.
type AskReferenced = AskUnreferenced

// FormatError is a former name.
//
// Deprecated: use codec.Error.
type FormatError = codec.Error

// Given is a former name.
//
// Deprecated: use ReadSet.
type Given = ReadSet

// Speaker is a former name.
//
// Deprecated: use ResponseHeader.
type Speaker = ResponseHeader

// Tries is a former name.
//
// Deprecated: use Attempts.
type Tries = Attempts

// MaxLearnedAge is a former name.
//
// Deprecated: use MaxObservedAge.
const MaxLearnedAge = MaxObservedAge

// RefusedLearned is a former name.
//
// Deprecated: use RefusedObservedTime.
const RefusedLearned = RefusedObservedTime

// Lost records an attempt with an unknown outcome.
//
// Deprecated: use Failed.
func (t *Attempts) Lost() { t.Sent = true }
