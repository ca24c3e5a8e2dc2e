// Package brokers tests the targets of events against real servers: Kafka, RabbitMQ, NATS and Redis.
//
// Each broker runs one shared suite, first through its sink and then through a catena process, and compares what it gets with MinIO's messages.
// A test is skipped if its program is missing, unless CATENA_E2E_REQUIRED is set. CATENA_E2E_KAFKA is the directory with Kafka's jars.
package brokers
