package server

import (
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/sink/amqp"
	"catena/cmd/internal/events/sink/kafka"
	"catena/cmd/internal/events/sink/nats"
	"catena/cmd/internal/events/sink/redis"
	"catena/cmd/internal/events/sink/webhook"
	"catena/cmd/internal/events/target"
)

// sinkOpeners is here and not in package wiring, so that the simulator links no client of a broker.
var sinkOpeners = map[target.Kind]sink.Opener{
	target.Webhook: webhook.Open,
	target.Kafka:   kafka.Open,
	target.AMQP:    amqp.Open,
	target.NATS:    nats.Open,
	target.Redis:   redis.Open,
}
