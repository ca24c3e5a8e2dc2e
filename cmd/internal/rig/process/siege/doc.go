// Package siege attacks a server like a stranger, or somebody with a leaked URL or key. The attacks
// use idle connections, uploads and downloads that never end, documents that are expensive to
// parse, and requests that the server refuses. Each kind of attack has its own file.
//
// An Attack is a set of connections that all misuse the server in the same way. Their number and
// rate are limited, because attackers, clients and server share a machine in tests. An attack must
// not succeed just by taking processor time from the server. Slow attacks need no processor time
// once their connections are open. Fast ones open a few hundred connections, or send a few dozen
// MiB, per second.
//
// The Target determines the loopback address from which the connections come. This allows tests to
// distinguish limits per address from global ones.
//
// A test can select an attack by name and change its size:
//
//	target, err := siege.Prepare(ctx, srv.S3, srv.Admin, srv.AccessKey, srv.SecretKey)
//	attack, err := siege.Find("silent")
//	attack.Connections = 1100
//	report := attack.Run(ctx, target.From("127.0.0.2"))
package siege
