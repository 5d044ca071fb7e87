// Appends the registry's changes to its topic. Any node may write: the leader takes a batch only at the offset up to
// which its writer has read, so each change is decided on all the changes before it.

import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { createTopics } from '../../../../protocol/messages/create-topics.ts'
import { describeConfigs } from '../../../../protocol/messages/describe-configs.ts'
import { listGroups } from '../../../../protocol/messages/list-groups.ts'
import { produce } from '../../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import type { Replication } from '../../../../replication/controller/topics/auto-create.ts'
import { baseOffsetFor } from '../../../partitions/conditional-appends.ts'
import type { Clock, Random } from '../../../runtime/clock.ts'
import { sharedRuns } from '../../../runtime/waiting.ts'
import { notPermitted, storeFailed, timedOut, tooLarge } from '../registry/errors.ts'
import type { Reading } from '../registry/reading.ts'
import { type Entry, recordOf } from '../registry/records.ts'
import { ASK_MS, type Brokers, checkCode } from './brokers.ts'
import type { TopicReader } from './reader.ts'

export interface WriterOptions {
  readonly brokers: Brokers
  readonly reader: TopicReader
  readonly clock: Clock
  readonly random: Random
  /** The groups of registries that use another topic. */
  readonly ignoredGroups: readonly string[]
}

/** The protocol type of the group in which Confluent's registry and Karapace elect their writer. */
const REGISTRY_PROTOCOL = 'sr'
const GROUP_STATES = ['PreparingRebalance', 'CompletingRebalance', 'Stable']
/** A change with more is written in several batches. */
export const BATCH_BYTES = 512 * 1024
const RECORD_OVERHEAD_BYTES = 80
const RETRY_MS = 50

export class TopicWriter {
  /** Rejects with a RegistryError if moldau must not write to the topic. */
  readonly checkMayWrite = sharedRuns(async () => {
    await Promise.all([this.#checkIsAlone(), this.#checkTopic()])
  })
  readonly #o: WriterOptions

  constructor(options: WriterOptions) {
    this.#o = options
  }

  async createTopic({ replicationFactor, replicationGoal }: Replication): Promise<void> {
    const { brokers } = this.#o
    const settings = {
      'cleanup.policy': 'compact',
      // A small cluster's topic has no value of its own, so that the default rises with its replicas.
      ...(replicationFactor >= 3 && { 'min.insync.replicas': String(Math.floor(replicationFactor / 2) + 1) }),
      'unclean.leader.election.enable': 'false'
    }
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
    const request = {
      topics: [{ name: brokers.topic, numPartitions: 1, replicationFactor, replicationGoal, configs }],
      timeoutMs: ASK_MS
    }
    const [result] = (await brokers.link(brokers.own, 'write').send(createTopics, 7, request, 2 * ASK_MS)).topics
    if (result === undefined || result.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return
    checkCode(result.errorCode, `topic ${brokers.topic} cannot be created`, result.errorMessage)
  }

  /** Resolves with true when the changes are committed and read, and with false if another node's changes came first.
   *  The caller has decided them on `reading` at its present offset, and makes one call at a time. */
  async append(reading: Reading, entries: readonly Entry[], deadlineMs: number): Promise<boolean> {
    const { clock, random } = this.#o
    let offset = reading.offset
    for (let first = 0; first < entries.length;) {
      const writer = random.uuid()
      const records = firstBatch(entries, first).map(each => recordOf(each, writer, clock.nowMs()))
      if (reading.offset !== offset) return false
      const watched = { offset, writer: null }
      reading.watched = watched
      await this.#sendUntilTaken(reading, buildBatch({ baseOffset: baseOffsetFor(offset), records }), deadlineMs)
      if (watched.writer !== writer) return false
      first += records.length
      offset += records.length
    }
    return true
  }

  /** A batch whose answer is lost may still arrive. Only the record that is read at its offset tells the outcome. */
  async #sendUntilTaken(reading: Reading, batch: Buffer, deadlineMs: number): Promise<void> {
    const { reader, clock } = this.#o
    const { offset } = reading
    for (;;) {
      let problem = 'the change was written, but not read back'
      try {
        await this.#send(reading, batch)
        if (await reader.passes(reading, offset, ASK_MS)) return
      } catch (error) {
        if (!isFailure(error)) throw error
        // Kafka before 4.1 ends the connection, because it does not know the version of the request.
        const hint = error.code === 'ERR_DISCONNECTED' ? '; a leader that runs Apache Kafka takes no changes' : ''
        problem = error.message + hint
        if (await reader.passes(reading, offset, RETRY_MS)) return
      }
      if (clock.monotonicMs() > deadlineMs) throw timedOut(`The change may or may not have been stored: ${problem}`)
      await reader.findLeader().catch(() => {})
    }
  }

  async #send({ topicId }: Reading, records: Buffer): Promise<void> {
    const { brokers, reader } = this.#o
    if (reader.leader === null || topicId === null) throw new MoldauError('ERR_NOT_LEADER', 'the topic was deleted')
    const request = { acks: -1, timeoutMs: ASK_MS, topicData: [{ topicId, partitionData: [{ index: 0, records }] }] }
    const { nodeId } = reader.leader
    const { responses } = await brokers.link(nodeId, 'write').send(produce, 13, request, 1.5 * ASK_MS)
    const { errorCode = ErrorCode.UNKNOWN_TOPIC_ID, errorMessage } = responses[0]?.partitionResponses[0] ?? {}
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) throw new MoldauError('ERR_OUT_OF_RANGE', errorMessage ?? '')
    if (errorCode === ErrorCode.MESSAGE_TOO_LARGE || errorCode === ErrorCode.RECORD_LIST_TOO_LARGE) {
      throw tooLarge(`The schema is too large for topic ${brokers.topic}: ${errorMessage}`)
    }
    if (errorCode === ErrorCode.INVALID_RECORD) {
      throw storeFailed(
        `Broker ${nodeId} leads topic ${brokers.topic}, and has no registry: it runs Apache Kafka; replace it, or move the leader`
      )
    }
    checkCode(errorCode, `topic ${brokers.topic}`, errorMessage)
  }

  async #checkIsAlone(): Promise<void> {
    const { brokers, reader, clock } = this.#o
    const refusal = (evidence: string) =>
      notPermitted(
        `Another schema registry is writing to topic ${brokers.topic}: ${evidence}. moldau only reads that topic; send changes to the other registry, or stop it`
      )
    const [group] = (await Promise.all(brokers.live.map(each => this.#registryGroupsOn(each)))).flat()
    if (group !== undefined) throw refusal(`its group "${group}" has members`)
    if (reader.reading.hasForeignWriter(clock.nowMs())) throw refusal('it keeps adding records')
  }

  /** A broker that does not answer fails the check, until its groups have moved to other brokers. */
  async #registryGroupsOn(nodeId: BrokerId): Promise<string[]> {
    const { brokers, ignoredGroups } = this.#o
    const request = { statesFilter: GROUP_STATES, typesFilter: ['classic'] }
    const { errorCode, groups } = await brokers.link(nodeId, 'ask').send(listGroups, 5, request)
    checkCode(errorCode, `the groups of broker ${nodeId}`)
    const ids = groups.filter(each => each.protocolType === REGISTRY_PROTOCOL).map(each => each.groupId)
    return ids.filter(each => !ignoredGroups.includes(each))
  }

  async #checkTopic(): Promise<void> {
    const { brokers, reader } = this.#o
    const { topic } = brokers
    if (reader.leader === null) return
    if (reader.leader.partitions > 1)
      throw storeFailed(
        `Topic ${topic} must have one partition; delete it, or name another in moldau.schema.registry.topic`
      )
    const resources = [{ resourceType: ResourceType.TOPIC, resourceName: topic, configurationKeys: ['cleanup.policy'] }]
    const [result] = (await brokers.link(brokers.own, 'ask').send(describeConfigs, 4, { resources })).results
    checkCode(result?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${topic}`)
    if (result?.configs[0]?.value?.includes('delete')) {
      throw storeFailed(
        `Topic ${topic} would lose its schemas to retention; run: moldau config set topic:${topic} cleanup.policy=compact`
      )
    }
  }
}

export function bytesOf({ key, value }: Entry): number {
  return RECORD_OVERHEAD_BYTES + Buffer.byteLength(key) + Buffer.byteLength(value ?? '')
}

function firstBatch(entries: readonly Entry[], first: number): readonly Entry[] {
  let end = first + 1
  for (let bytes = bytesOf(entries[first] as Entry); end < entries.length; end++) {
    bytes += bytesOf(entries[end] as Entry)
    if (bytes > BATCH_BYTES) break
  }
  return entries.slice(first, end)
}
