// Works around an endless loop in kafkajs 2.2.4. If the list of brokers changes while a consumer stops, kafkajs starts
// new fetchers. Their fetches return at once, so the event loop never runs again. The workaround ends these fetchers
// with an error.
import { createRequire } from 'node:module'

interface Runner {
  readonly running: boolean
  fetch(nodeId: number): Promise<unknown>
}

const { prototype } = createRequire(import.meta.url)('kafkajs/src/consumer/runner.js') as { prototype: Runner }
const { fetch } = prototype

prototype.fetch = function (this: Runner, nodeId: number): Promise<unknown> {
  return this.running ? fetch.call(this, nodeId) : Promise.reject(new Error('the consumer has stopped'))
}
