// Package load sends requests to a Store, records what was acknowledged, and judges every response. All rigs share it: Gateway
// and SDK reach real servers, and the simulated cluster has its own Store. The package takes the time only from package time, so
// it can run in a testing/synctest bubble.
//
// A Client describes what to send, and how fast. Its keys are of two kinds:
//
//   - A key of the ledger has one writer. It is written once (Add), or again and again by the client that owns it. So the ledger
//     knows which contents the key may have at any moment, and judges each get and each listing at once.
//   - A register is shared by the clients on all stores. Check has package history decide whether its operations were linearizable.
//
// Every body is unique, and is recorded before it is sent. So a response with other bytes, another ETag, another size or another
// key is wrong, whatever the history.
//
// A failed write either had no effect (HadNoEffect), or has an unknown outcome. The first kind must never be seen. The second may
// take effect once, until a later write of its key is acknowledged.
//
// Gateway.Versions and Gateway.Deliveries let the clients of the packages with these names use a gateway.
package load
