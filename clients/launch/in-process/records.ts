// Functions with which a test fills and examines a cluster. They write or return the records of a topic, or wait until
// a group has read them.

import type { Broker } from '../../../broker/broker.ts'
import { parseFirstTopics } from '../../../broker/config/first-topics.ts'
import type { Properties } from '../../../broker/config/security-properties.ts'
import type { Address } from '../../../broker/net/network.ts'
import { clientNetwork } from '../../../broker/security/client-network.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { pause } from '../../cluster/pause.ts'
import { type TopicRecord, topicRecord } from '../../operations/records/topic-record.ts'
import { groupInfo, positionsOf } from '../../operations/requests/groups.ts'
import { boundsOf } from '../../operations/requests/places.ts'
import { hasRecords, readSpans } from '../../operations/requests/reader.ts'
import { Remote, ResponseError } from '../../operations/requests/remote.ts'
import { allPartitions, partitionOf, topicsOf } from '../../operations/requests/topics.ts'
import { RecordWriter } from '../../operations/requests/writer.ts'
import { RegistryClient } from '../../operations/schemas/client.ts'
import { registryOf } from '../../operations/schemas/through-broker.ts'
import { checkOptions, checkValue, MILLISECONDS, START_RULES, TEXT } from './arguments.ts'
import { type DecodedRecord, withDecoded } from './decoding-thread.ts'
import { outgoingRecords, type RecordToProduce } from './given-records.ts'
import type { GivenSchemas } from './given-schemas.ts'
import { KIT_CLIENT_ID } from './request-faults.ts'

export interface Inspection {
  /** Writes records to an existing topic, and resolves when all are acknowledged. A string or buffer is a value without a
   *  key. */
  produce(topic: string, records: readonly RecordToProduce[]): Promise<void>
  /** All records of a topic, by partition and offset. Keys and values with a schema id are also decoded. */
  records(topic: string): Promise<readonly DecodedRecord[]>
  /** Resolves when the committed offsets of a group have reached the end of every partition that the group reads.
   *  Rejects after the timeout, which is 10 seconds by default. The error lists the partitions in which the group is
   *  still behind. */
  caughtUp(group: string, options?: { readonly timeoutMs?: number }): Promise<void>
}

/** How the functions of this file reach a cluster. */
export interface Access {
  readonly addresses: readonly Address[]
  readonly properties: () => Properties
}

/** Uses the listener and the login that the brokers use among each other, so that TLS and ACLs need no further options. */
export function accessTo(brokers: readonly Broker[]): Access {
  const { config, security } = brokers[0]!.services
  const inner = brokers.flatMap(each => each.listeners.filter(({ name }) => name === config.interBrokerListener))
  return {
    addresses: inner.map(({ host, port }) => ({ host: host || 'localhost', port })),
    properties: () => security.interBrokerProperties()
  }
}

const PAUSE_MS = 20
const LIMIT_MS = 10_000

export function inspectionOf(access: Access): Inspection {
  return {
    async produce(topic, records) {
      checkValue('produce', 'the topic', topic, TEXT)
      const outgoing = outgoingRecords(topic, records)
      await withRemote(access, async remote => {
        // Checked first, so that a wrong partition in one record leaves the topic as it was.
        const [info] = await topicsOf(remote, [topic])
        for (const { partition } of outgoing) partitionOf(info!, partition ?? 0)
        const writer = await RecordWriter.open(remote)
        for (const each of outgoing) await writer.write(each)
        await writer.flush()
      })
    },
    async records(topic) {
      checkValue('records', 'the topic', topic, TEXT)
      return await withRemote(access, async remote =>
        withDecoded(registryOf(remote), topic, await recordsOf(remote, topic))
      )
    },
    async caughtUp(group, options = {}) {
      checkValue('caughtUp', 'the group', group, TEXT)
      checkOptions('caughtUp', options, { timeoutMs: MILLISECONDS })
      await withRemote(access, remote => waitFor(remote, group, options.timeoutMs ?? LIMIT_MS))
    }
  }
}

export async function withRemote<T>(access: Access, work: (remote: Remote) => Promise<T>): Promise<T> {
  const network = await clientNetwork(access.properties())
  const remote = await Remote.connect({ addresses: access.addresses, network, clientId: KIT_CLIENT_ID })
  return await remote.closingAfter(work)
}

/** Creates the topics that do not exist. */
export async function createTopicsIn(access: Access, list: readonly string[]): Promise<void> {
  const topics = parseFirstTopics(list.join('\n'), 'topics').map(({ name, partitions, replicas, settings }) => ({
    name,
    numPartitions: partitions,
    replicationFactor: replicas,
    configs: [...settings].map(([key, value]) => ({ name: key, value }))
  }))
  if (topics.length === 0) return
  await withRemote(access, async remote => {
    const response = await remote.any(createTopics, { topics, timeoutMs: LIMIT_MS })
    for (const { name, errorCode, errorMessage } of response.topics) {
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue
      throw new ResponseError(errorCode, `topic ${name}`, errorMessage)
    }
  })
}

export async function registerSchemasIn(access: Access, schemas: GivenSchemas | undefined): Promise<void> {
  if (schemas === undefined) return
  checkValue('schemas', 'the option', schemas, START_RULES.schemas)
  const { registerGiven } = await import('./given-schemas.ts')
  await withRemote(access, remote => registerGiven(new RegistryClient(registryOf(remote)), schemas))
}

async function recordsOf(remote: Remote, name: string): Promise<readonly TopicRecord[]> {
  const partitions = allPartitions(await topicsOf(remote, [name]))
  const bounds = await boundsOf(remote, partitions, 'read_committed')
  const spans = bounds.map(({ partition, start, end }) => ({ topic: name, partition, from: start, to: end }))
  const found: TopicRecord[] = []
  for await (const { partition, records } of readSpans(remote, spans)) {
    for (const record of records) found.push(topicRecord(partition, record))
  }
  return found.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
}

async function waitFor(remote: Remote, group: string, timeoutMs: number): Promise<void> {
  const endMs = performance.now() + timeoutMs
  for (;;) {
    const left = await unreadOf(remote, group)
    if (left !== null && left.length === 0) return
    if (performance.now() > endMs) {
      const what = left === null ? 'it has neither members nor offsets' : left.join(', ')
      throw new Error(`group ${group} did not catch up within ${timeoutMs} ms: ${what}`)
    }
    await pause(PAUSE_MS)
  }
}

/** Returns the partitions that the group has not read to the end. Returns null if the group reads no partition. */
async function unreadOf(remote: Remote, group: string): Promise<readonly string[] | null> {
  const info = await groupInfo(remote, group)
  const committed = await positionsOf(remote, info)
  const read = new Map<string, TopicPartition>()
  for (const { topic, partition } of [...committed, ...info.members.flatMap(each => each.partitions)]) {
    read.set(`${topic}-${partition}`, { topic, partition })
  }
  if (read.size === 0) return null
  const bounds = await boundsOf(remote, [...read.values()], 'read_committed')
  const unread: string[] = []
  for (const { topic, partition, start, end } of bounds) {
    const from = committed.find(each => each.topic === topic && each.partition === partition)?.offset ?? start
    // Transaction markers and aborted records take up offsets too, but a consumer need not commit past them.
    if (from < end && (await hasRecords(remote, { topic, partition, from, to: end }))) {
      unread.push(`${topic}-${partition} is at ${from} of ${end}`)
    }
  }
  return unread
}
