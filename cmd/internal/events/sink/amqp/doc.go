// Package amqp sends events to an exchange of an AMQP 0-9-1 broker, such as RabbitMQ.
//
// A message is confirmed when the broker has acknowledged it and has not returned it. The broker acknowledges a message
// that reaches no queue too, so only the return shows that loss.
package amqp
