// What the writer and the tests of the archives with idle groups share.

import type { ConsumerSubscribeTopic } from 'kafkajs'
import { until } from '../../harness/waiting.ts'
import type { Broker } from '../broker.ts'
import { type Settings, SMALL } from '../settings.ts'

/** The time between the commits in empty-groups.tgz and the departure of the last member of `recent`. */
export const IDLE_DAYS = 400

const { 'offsets.retention.minutes': _retention, ...WITHOUT_RETENTION } = SMALL
/** The broker looks for expired offsets more often than a client can connect and join a group. */
export const DEFAULT_EXPIRY: Settings = { ...WITHOUT_RETENTION, 'offsets.retention.check.interval.ms': 1 }

/** The groups of idle-offsets.tgz. */
export const IDLE_GROUPS = [{ groupId: 'classic' }, { groupId: 'modern', groupProtocol: 'consumer' }] as const

/** The offsets that a consumer of stock kafkajs handles, up to `lastOffset`. */
export async function readWithStockClient(
  broker: Broker,
  groupId: string,
  subscription: ConsumerSubscribeTopic,
  lastOffset: number
): Promise<number[]> {
  const offsets: number[] = []
  const consumer = await broker.connect(broker.kafka().consumer({ groupId, maxWaitTimeInMs: 200 }))
  await consumer.subscribe(subscription)
  await consumer.run({
    eachMessage: async ({ message }) => {
      offsets.push(Number(message.offset))
    }
  })
  await until(() => offsets.includes(lastOffset))
  await consumer.disconnect()
  return offsets
}
