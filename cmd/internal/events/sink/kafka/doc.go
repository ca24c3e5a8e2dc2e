// Package kafka sends events to a Kafka topic. A message is confirmed when all in-sync replicas have it.
//
// Its key is BUCKET/KEY, and selects the same partition as at MinIO. So the events of an object keep their order across a migration.
package kafka
