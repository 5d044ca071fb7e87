// Loads kafkajs at its first use. In the package's script, the build replaces this file (scripts/code-cache.ts): there,
// clients/library.ts supplies a kafkajs that fake timers do not stop.
import { createRequire } from 'node:module'
import type { Kafka } from '../../kafkajs/types.ts'

export function loadKafkajs(): typeof import('kafkajs') {
  return createRequire(import.meta.url)('kafkajs')
}

/** The client of `moldau/kafkajs`. */
export function loadOwnClient(): typeof Kafka {
  return createRequire(import.meta.url)('moldau/kafkajs').Kafka
}
