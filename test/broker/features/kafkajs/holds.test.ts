// Which producers a stopping broker takes for ones that never pause, on a simulated clock.

import { test } from 'tap'
import type { Client } from '../../../../broker/features/kafkajs/clients/client.ts'
import type { Notices } from '../../../../broker/features/kafkajs/stop/notices.ts'
import { DepartingProducers, type DepartureParts } from '../../../../broker/features/kafkajs/stop/producers.ts'
import { PRODUCERS_UNTIL_MS } from '../../../../broker/features/kafkajs/stop/timeline.ts'
import { Waits } from '../../../../broker/features/kafkajs/stop/waits.ts'
import { completed } from '../../../../protocol/frame.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { SimulatedClock } from '../../../harness/clock.ts'

/** When a producer writes to the stopping broker. */
type Scene = Record<string, { readonly writesMs: readonly number[] }>

const REQUEST = completed(produce.request, 7, { acks: -1, topicData: [{ name: 'orders', partitionData: [{}] }] })
/** Keeps the first hold from ending before its 600 ms. */
const STREAM = { writesMs: Array.from({ length: 20 }, (_, index) => 10 + 50 * index) }

/** The producers that get an error. */
async function refusedIn(scene: Scene): Promise<string[]> {
  const clock = new SimulatedClock()
  const broker = { config: { listeners: [] }, metadata: { image: { brokers: new Map() } } }
  const refused: string[] = []
  const clients = Object.entries(scene).map(([clientId, { writesMs }]) => {
    const signal = { aborted: false }
    const connection = {
      signal,
      isIdle: (ms: number) => clock.monotonicMs() - client.wroteMs >= ms,
      endAfterResponses: () => Object.assign(signal, { aborted: true })
    }
    const plain = { producerId: -1, transactionalId: null, compressedBytes: 0, compressionMs: 0, awaitsResponses: true }
    const client = { ...plain, clientId, connection, broker, wroteMs: -1000 } as unknown as Client
    const write = async () => {
      if (signal.aborted || refused.includes(clientId)) return
      client.wroteMs = clock.monotonicMs()
      if ((await producers.produce(client, REQUEST, () => ({}))).responses) refused.push(clientId)
    }
    for (const ms of writesMs) clock.after(ms, write)
    return client
  })
  const others = { allKnowKafkajs: true }
  const parts = { others, writes: { clients: [] }, clients: () => clients, refuseConnections() {}, beganMs: 0 }
  const waits = new Waits(clock, PRODUCERS_UNTIL_MS)
  const notices = { send: async () => {} } as Notices
  const producers = new DepartingProducers(parts as unknown as DepartureParts, waits, notices)
  const sentOn = producers.sendOn()
  while (clock.monotonicMs() < PRODUCERS_UNTIL_MS) await clock.advance(5)
  await sentOn
  return refused.sort()
}

test('only a producer that goes on during a hold gets an error', async t => {
  const early = { writesMs: [70, 900] }
  const late = { writesMs: [590, 1100] }
  t.strictSame(await refusedIn({ stream: STREAM, early, late }), ['stream'])
})
