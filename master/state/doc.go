// Package state is the replicated state machine of the masters and their planner. It is
// deterministic, and nothing in it depends on a disk, clock, goroutine, random number or map order.
//
//   - State is the result of the committed log. Apply applies one command. Voters that have
//     applied the same commands have identical bytes (EncodeSnapshot).
//     A start replays the log, so Apply must accept and refuse the commands of a release as that release did.
//   - Command is the content of a log entry. Each command has an op id, and a command about a
//     chain names the epoch that it expects. A repeated or late command changes nothing.
//   - Next is the planner. It returns the next commands for a State and the driver's
//     observations. Apply checks every command again, so wrong observations can reduce
//     availability but never lose data. ../PLANNER.md lists the parts of the planner and of State.
//
// Terms: a member of a chain either serves or joins (is being filled). A former member was
// removed, and can only come back as a joiner. A member is suspect if its store had an I/O
// error after its rows were written; it is replaced as soon as others can take over. The
// recoverable set consists of replicas that have every acknowledged write.
package state
