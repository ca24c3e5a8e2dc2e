package data

// Link is a former name.
//
// Deprecated: use LinkHeader.
type Link = LinkHeader

// MsgOwe is a former name.
//
// Deprecated: use MsgBacklog.
type MsgOwe = MsgBacklog

// MsgOweDone is a former name.
//
// Deprecated: use MsgBacklogDone.
type MsgOweDone = MsgBacklogDone
