// Each client of `moldau/kafkajs` reports a request without a response as kafkajs does.
import { createServer } from 'node:net'
import type { RequestTimeoutEvent } from 'kafkajs'
import { test } from 'tap'
import { Kafka } from '../../../clients/kafkajs/index.ts'
import { listen } from '../../harness/ports.ts'

test('a request that times out is reported as an event', async t => {
  const silent = createServer(socket => socket.on('error', () => {}).resume())
  t.teardown(() => silent.close())
  const broker = `127.0.0.1:${await listen(silent)}`
  const kafka = new Kafka({ brokers: [broker], logLevel: 0, requestTimeout: 20, retry: { retries: 0 } })
  const seen = new Set<string>()
  const note = ({ type, payload }: RequestTimeoutEvent) => seen.add(`${type} ${payload.apiName} ${payload.broker}`)
  const clients = { producer: kafka.producer(), consumer: kafka.consumer({ groupId: 'g' }), admin: kafka.admin() }
  clients.producer.on('producer.network.request_timeout', note)
  clients.consumer.on('consumer.network.request_timeout', note)
  clients.admin.on('admin.network.request_timeout', note)
  for (const [name, client] of Object.entries(clients)) {
    seen.clear()
    await t.rejects(client.connect())
    await client.disconnect()
    t.strictSame([...seen], [`${name}.network.request_timeout ApiVersions ${broker}`])
  }
})
