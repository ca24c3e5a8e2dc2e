// Package deliveries checks the events of a store against a ledger of writes. The cluster simulator, the torture runs and the
// power cuts share it. Each provides a Store, and passes the messages of its targets to a Receiver.
//
// A Load makes every kind of write that has an event. A key has one write at a time, and none after a write with an unknown
// outcome. So the order of its writes is known, and its final state shows whether the last one has happened.
//
// Check is pure. For each key it requires:
//
//   - The first arrivals have growing sequencers, and a repeat equals its first arrival.
//   - The first arrivals are exactly the events of the writes that have happened, in their order. Expiry counts as a write.
//   - In BoundedBucket, events may be missing. Their number is then exactly the one that the store reports as dropped.
package deliveries
