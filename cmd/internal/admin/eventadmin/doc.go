// Package eventadmin carries out the admin API's requests about events with a notify.Service, and converts between their types.
//
// A request that would remove events or rules is refused with adminapi.CauseNeedsForce, and a reason that counts them. So the commands
// and the console ask the same question. No response has a secret of a target.
package eventadmin
