// Creates and changes the topics of a plan, and writes its bursts of records. Only outages affect it.

import { addPartitions, askUntil, downgradeTransactions } from '../../../clients/simulate/models/delivery.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { DEAD_LETTERS, JOBS, type Quotas, RECEIPTS, SCRATCH, TOPICS, UNREPLICATED_TOPIC } from './plan/plan.ts'
import { SHORT_RETENTION_MS } from './plan/times.ts'
import { RECORD_BYTES, roomOf } from './process/values.ts'
import { RECOVERY_MS, type Site } from './site.ts'
import { Supervisor } from './supervisor.ts'

const SHORT_RETENTION = { 'retention.ms': String(SHORT_RETENTION_MS), 'segment.ms': '10000' }
const TIMEOUT_MS = 5000
const POLL_MS = 200
const MOST_PARTITIONS = 6
const CLIENT_ID = 'operator'
const AMPLE_QUOTA = 2 ** 40
const CREATED: number[] = [ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS]

export class Operator {
  /** Its process has the producer of the bursts. */
  readonly supervisor: Supervisor
  readonly #site: Site
  readonly #services: readonly Supervisor[]

  constructor(site: Site, services: readonly Supervisor[]) {
    this.#site = site
    this.#services = services
    const producer = { options: { idempotent: true }, topic: SCRATCH, everyMs: 2 ** 30 }
    this.supervisor = new Supervisor(site, 'operator', { client: { clientId: CLIENT_ID }, producer }, services)
  }

  async createTopics(): Promise<void> {
    const site = this.#site
    if (site.plan.isBeforeKip890) await downgradeTransactions(site.courier)
    for (const topic of [...TOPICS, JOBS]) await this.#create(topic)
    for (const topic of [RECEIPTS, DEAD_LETTERS, SCRATCH]) await this.#createWith(topic, {}, 1)
    if (site.plan.quotas) await this.#setQuotas(site.plan.quotas)
    await site.wait(POLL_MS)
    this.supervisor.start(0)
    await site.wait(POLL_MS)
  }

  /** Each partition has its own sends, so that one without a leader holds up no other. */
  send(topic: string, count: number, bytes = 0): void {
    const { writer } = this.supervisor.instanceIn(0)!
    const countEach = Math.max(1, Math.floor(roomOf(this.#site.plan) / (bytes + RECORD_BYTES)))
    for (const { partition } of writer?.isConnected ? this.#site.placesOf(topic) : []) {
      for (let left = count; left > 0; left -= countEach) {
        const sizes = Array.from({ length: Math.min(left, countEach) }, () => bytes)
        void writer!.write({ topic, messages: writer!.messagesOf(topic, sizes, partition) })
      }
    }
  }

  /** Waits for the end of an outage, so that it is known when the change takes effect. */
  async change(kind: 'add-partition' | 'delete-records' | 'recreate', topic: string): Promise<void> {
    const site = this.#site
    if (site.outage !== null) {
      while (site.outage !== null) await site.wait(POLL_MS)
      await site.wait(RECOVERY_MS)
    }
    if (kind === 'recreate') await site.change(() => this.#recreate(topic))
    else if (kind === 'delete-records') await site.change(() => this.#deleteRecords(topic))
    else if (site.sizeOf(topic) > 0 && site.sizeOf(topic) < MOST_PARTITIONS) {
      await addPartitions(site.courier, topic, site.sizeOf(topic) + 1)
      await site.wait(POLL_MS)
      for (const { group } of this.#readersOf(topic)) group!.topicChanged(topic, 'grown')
    }
  }

  async verifyLogs(): Promise<void> {
    const site = this.#site
    for (const place of [...TOPICS, RECEIPTS].flatMap(topic => site.placesOf(topic))) {
      const leader = site.leaderOf(place)
      // The last stable offset must have passed all acknowledged records.
      const endOffset = leader?.highWatermark ?? 0
      while ((site.leaderOf(place)?.lastStableOffset ?? 0) < endOffset) await site.wait(POLL_MS)
      const log = await site.read(place)
      site.ledger.verify(place, log, site.leaderOf(place)?.logStartOffset ?? Number.POSITIVE_INFINITY)
    }
  }

  #create(topic: string): Promise<void> {
    const { partitions, maxMessageBytes, hasSingleReplicas } = this.#site.plan
    const isUnreplicated = hasSingleReplicas && topic === UNREPLICATED_TOPIC
    const settings = {
      ...(topic === TOPICS[2] && SHORT_RETENTION),
      ...(maxMessageBytes && { 'max.message.bytes': String(maxMessageBytes) }),
      ...(isUnreplicated && { 'min.insync.replicas': '1' })
    }
    return this.#createWith(topic, settings, partitions, isUnreplicated ? 1 : -1)
  }

  async #createWith(name: string, settings: object, numPartitions: number, replicationFactor = -1): Promise<void> {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }))
    const request = { topics: [{ name, numPartitions, replicationFactor, configs }], timeoutMs: TIMEOUT_MS }
    await askUntil(this.#site.courier, createTopics, 7, request, ({ topics }) => CREATED.includes(topics[0]!.errorCode))
  }

  /** They apply to all client ids but those of the operator and the checks. */
  async #setQuotas({ produce, fetch, hasKafkasRule }: Quotas): Promise<void> {
    const { courier } = this.#site
    const entryOf = (entityName: string | null, produceRate = AMPLE_QUOTA, fetchRate = AMPLE_QUOTA) => ({
      entity: [{ entityType: 'client-id', entityName }],
      ops: [
        { key: 'producer_byte_rate', value: produceRate, remove: false },
        { key: 'consumer_byte_rate', value: fetchRate, remove: false }
      ]
    })
    const entries = [
      entryOf(null, produce, hasKafkasRule ? undefined : fetch),
      entryOf(CLIENT_ID),
      entryOf(courier.clientId)
    ]
    await askUntil(courier, alterClientQuotas, 1, { entries, validateOnly: false }, response =>
      response.entries.every(each => each.errorCode === ErrorCode.NONE)
    )
  }

  #readersOf(topic: string): Supervisor[] {
    return this.#services.filter(each => each.group?.topics.includes(topic))
  }

  async #recreate(topic: string): Promise<void> {
    const site = this.#site
    const beganMs = site.nowMs
    const readers = this.#readersOf(topic)
    site.hasChangedOffsets = true
    site.ledger.deleting(topic)
    for (const { group } of readers) group!.topicDeleted(topic)
    await site.courier.ask(1, deleteTopics, 5, { topicNames: [topic], timeoutMs: TIMEOUT_MS }, TIMEOUT_MS)
    await site.wait(site.courier.room.random.below(2) * TIMEOUT_MS)
    await this.#create(topic)
    await site.wait(POLL_MS)
    site.ledger.created(topic)
    // The ledger cannot tell the topic of a record that is sent at the same moment.
    await site.wait(1)
    for (const { group, service, living } of readers) {
      group!.topicChanged(topic, 'created')
      // The application's own commits name the topic, so they can carry the offsets of the deleted one.
      const commitsItself = service.consumer!.commits !== undefined && service.consumer!.commits !== 'never'
      const mayHaveOld = [...living].some(each => each.reader?.wasBusySince(beganMs) || each.machine.cut !== null)
      if (commitsItself && mayHaveOld) group!.abandon(topic)
    }
  }

  async #deleteRecords(topic: string): Promise<void> {
    const site = this.#site
    for (const { partition } of site.placesOf(topic)) {
      const leader = site.leaderOf({ topic, partition })
      if (leader === undefined) continue
      const offset = Math.max(leader.logStartOffset, leader.lastStableOffset - 1)
      const topics = [{ name: topic, partitions: [{ partitionIndex: partition, offset }] }]
      await site.courier.ask(leader.leaderId, deleteRecords, 2, { topics, timeoutMs: TIMEOUT_MS }, TIMEOUT_MS)
    }
  }
}
