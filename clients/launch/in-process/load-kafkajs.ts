// Loads `moldau/kafkajs` at its first use. In the package's script, scripts/bundle/whole-script.ts replaces this file:
// there, clients/library.ts supplies a copy that fake timers do not stop.
import { createRequire } from 'node:module'

export function loadKafkajs(): typeof import('../../kafkajs/types.ts') {
  return createRequire(import.meta.url)('moldau/kafkajs')
}
