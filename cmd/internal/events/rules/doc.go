// Package rules translates between the notification rules of a bucket and its subscribers. It does no I/O.
//
// A subscriber is an item in the bucket's record. Its filters tell the tablets which writes to record as change rows. A bucket has one
// subscriber for each target, named by the target's ID. The subscriber's Settings have the rules as they were put, and its filters are
// computed from them. So the rules and their effect change in one step. Settings is JSON:
//
//	{"format": 1, "form": "amazon", "rules": [{"n": 0, "type": 0, "id": "", "arn": "", "events": [], "prefix": "", "suffix": ""}], "ended": 0}
//
// form is the layout of the target's messages, n is the rule's position in the bucket's document, and type an s3xml.NotificationType.
//
// A subscriber whose last rule was removed is draining: it records nothing, and stays until its events are delivered. ended is then a
// random number, so that the settings differ each time that happens.
package rules
