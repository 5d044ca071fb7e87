// Requests that the tests of quotas share.
import assert from 'node:assert/strict'
import type { Connection } from '../../../clients/connection.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { QuotaEntity } from '../../../replication/controller/security/client-quotas.ts'

/** The name for each entity type of a quota. Null stands for the default entity. */
export type Names = Readonly<Record<string, string | null>>
/** Values by kind of quota. Null removes the quota. */
export type Values = Readonly<Record<string, number | null>>

export function entityOf(names: Names): QuotaEntity {
  return Object.entries(names).map(([entityType, entityName]) => ({ entityType, entityName }))
}

export function entryOf(names: Names, values: Values) {
  const ops = Object.entries(values).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }))
  return { entity: entityOf(names), ops }
}

export async function setQuotas(admin: Connection, names: Names, values: Values): Promise<void> {
  const { entries } = await admin.send(alterClientQuotas, 1, { entries: [entryOf(names, values)] })
  assert.equal(entries[0]?.errorCode, 0)
}

/** A Produce request for the topic `events`, with one record whose value has this size. */
export function producing(bytes: number, acks = -1) {
  const records = buildBatch({ records: [{ timestamp: 1_700_000_000_000, key: null, value: Buffer.alloc(bytes) }] })
  return { acks, timeoutMs: 60_000, topicData: [{ name: 'events', partitionData: [{ index: 0, records }] }] }
}

/** A Fetch request for the topic `events`. */
export function fetching(fetchOffset: number) {
  const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }]
  return { maxWaitMs: 0, minBytes: 1, maxBytes: 1 << 20, topics: [{ topic: 'events', partitions }] }
}

export function creating(numPartitions: number, ...names: string[]) {
  return { topics: names.map(name => ({ name, numPartitions, replicationFactor: -1 })), timeoutMs: 60_000 }
}
