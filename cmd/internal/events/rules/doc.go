// Package rules translates between the notification rules of a bucket and its subscribers. It does no I/O.
//
// A bucket has one subscriber for each target, named by the target's ID. The subscriber's Settings have its rules as they were put,
// and its filters follow from them. So the rules and their effect change in one step. Settings is JSON:
//
//	{"format": 1, "form": "amazon", "rules": [{"n": 0, "type": 0, "id": "", "arn": "", "events": [], "prefix": "", "suffix": ""}], "ended": 0}
//
// n is the rule's position in the bucket's document, and type an s3xml.NotificationType. A subscriber whose last rule was removed
// is retired: it stays until its backlog is delivered, and ended tells that retirement from any later one.
package rules
