// Package queue lets consumers fetch the events of buckets with the receiving side of Amazon SQS's API. It serves the targets of kind
// queue.
//
// A queue stores nothing of its own. Its messages are the change rows that tablets record for the buckets whose rules name it. One
// gateway, the queue's owner, knows which messages are hidden. A consumer's call takes three steps:
//
//  1. The gateway that gets the call authorizes it, and checks its receipt handles (api.go, actions.go).
//  2. It sends a request to the queue's owner, which may be itself (owners.go, request.go).
//  3. The owner runs a pump, which hands it the oldest row of each key (owned.go). The queue's inbox holds these rows, visible or
//     hidden, until a consumer deletes them (inbox.go).
//
// Invariants:
//   - A row is removed only for a delete whose handle was signed for its queue. The delete succeeds only after the removal has
//     committed.
//   - Consumers get a key's next row only after the previous one was removed or set aside.
//   - An inbox is only in memory, and its size does not depend on the backlog. Losing it, or having two, only repeats messages.
//   - A call is authorized before its queue is looked up, and a receive again after its wait.
package queue
