// Package queue serves the targets of kind queue to consumers, through the receiving side of Amazon SQS.
//
// A queue stores nothing of its own. Its messages are the change rows of the buckets whose rules name it. A call takes three steps:
//
//  1. The gateway that gets it authorizes it, and checks its receipt handles (api.go, actions.go).
//  2. It sends an order to the gateway that owns the queue (owners.go).
//  3. The owner runs a pump for the queue, which offers it the oldest row of each key. An inbox keeps those rows
//     visible or hidden until a consumer deletes them (inbox.go).
//
// Invariants:
//   - A row is removed only for a delete whose handle was signed for its queue. The delete succeeds only after the removal has committed.
//   - A key's next row is offered only after the previous one was removed or set aside.
//   - An inbox is only in memory, and its size does not depend on the backlog. Losing it, or having two, only repeats messages.
//   - A call is authorized before its queue is looked up, and a receive again after its wait.
package queue
