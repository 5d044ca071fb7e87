// Scenes in which the wall clocks of brokers are wrong. clock-stories.test.ts plays them.
import assert from 'node:assert/strict'
import { CoordinatorLink, coordinatorOf } from '../../../clients/simulate/models/coordinator-link.ts'
import { TransactionalProducer } from '../../../clients/simulate/models/transactional-producer.ts'
import type { Courier } from '../../../clients/simulate/world/courier.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import type { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { pause } from '../../../storage/files/pause.ts'
import { create, play } from './stories.ts'

const HOUR_MS = 3_600_000
const TOMBSTONE_KEY = 'the deleted key'

/** Everything is kept for an hour, and checked every second. */
const SETTINGS = {
  'log.retention.ms': HOUR_MS,
  'log.retention.check.interval.ms': 1000,
  'log.initial.task.delay.ms': 0,
  'log.cleaner.backoff.ms': 1000,
  'log.cleaner.delete.retention.ms': HOUR_MS,
  'log.cleaner.dedupe.buffer.size': 65_536,
  'producer.id.expiration.ms': HOUR_MS,
  'producer.id.expiration.check.interval.ms': 1000,
  'offsets.retention.minutes': 60,
  'offsets.retention.check.interval.ms': 1000,
  'offsets.topic.num.partitions': 1,
  'transactional.id.expiration.ms': HOUR_MS,
  'transaction.remove.expired.transaction.cleanup.interval.ms': 1000,
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': 1000,
  'transaction.state.log.num.partitions': 3,
  'leader.imbalance.check.interval.seconds': 1
}

const TOPICS = {
  orders: {},
  stamped: { 'message.timestamp.type': 'LogAppendTime' },
  table: { 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0' },
  brief: { 'retention.ms': '2000' },
  invoices: {}
}

const logOf = (node: SimNode, topic: string) => node.services?.catalog.online[0]?.get({ topic, partition: 0 })

/** A cluster in which one broker leads every topic, and coordinates the group and the transactions. */
class Scene {
  readonly harms = new Set<string>()
  readonly #world: SimulatedCluster
  readonly #courier: Courier
  readonly #group: CoordinatorLink
  readonly #producers: TransactionalProducer[] = []

  constructor(world: SimulatedCluster, courier: Courier) {
    this.#world = world
    this.#courier = courier
    this.#group = new CoordinatorLink(courier, 'billing')
  }

  /** Returns that broker. */
  async prepare(): Promise<SimNode> {
    const id = await this.#coordinatorOf('group', 'billing')
    const others = this.#world.nodes.map(each => each.id).filter(each => each !== id)
    for (const [name, configs] of Object.entries(TOPICS)) await create(this.#courier, name, [id, ...others], configs)
    for (let number = 0; this.#producers.length < 2; number++) {
      if ((await this.#coordinatorOf('transaction', `t${number}`)) !== id) continue
      this.#producers.push(new TransactionalProducer(this.#courier, `t${number}`, 0))
    }
    return this.#world.node(id)
  }

  /** Stores one of everything that can expire. One producer leaves its transaction open. */
  async fill(): Promise<void> {
    for (const topic of ['orders', 'stamped', 'brief']) await this.write(topic)
    await this.write('table', TOMBSTONE_KEY, null)
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
    const committed = await this.#group.ask(offsetCommit, 8, { groupId: 'billing', topics })
    assert.equal(committed?.topics[0]?.partitions[0]?.errorCode, 0)
    for (const [index, producer] of this.#producers.entries()) {
      assert((await producer.init(100_000)) && (await producer.addPartition('invoices')))
      const records = [{ key: null, value: null, timestamp: this.#courier.room.clock.nowMs() }]
      if (!this.harms.has('writes are refused')) await producer.send('invoices', producer.batchOf('invoices', records))
      if (index === 0) assert(await producer.endTxn(true))
    }
  }

  async write(topic: string, key = 'key', value: Buffer | null = Buffer.alloc(1), aheadMs = 0): Promise<void> {
    const { clock } = this.#courier.room
    const records = buildBatch({ records: [{ key: Buffer.from(key), value, timestamp: clock.nowMs() + aheadMs }] })
    const request = { acks: -1, timeoutMs: 1000, topicData: [{ name: topic, partitionData: [{ index: 0, records }] }] }
    for (; ; await pause(clock, 50)) {
      await this.#courier.refresh()
      const leader = this.#courier.leaderOf(topic, 0)
      const answer = leader && (await this.#courier.ask(leader.nodeId, produce, 9, request, 2000))
      const errorCode =
        answer?.kind === 'answered' ? answer.response.responses[0]?.partitionResponses[0]?.errorCode : -1
      // Producers do not retry after this error.
      if (errorCode === ErrorCode.INVALID_TIMESTAMP) return void this.harms.add('writes are refused')
      if (errorCode === ErrorCode.NONE) return
    }
  }

  /** Lets every periodic check run, and gives the cleaner work. */
  async wait(): Promise<void> {
    for (let second = 0; second < 4; second++) {
      await this.write('table')
      await pause(this.#courier.room.clock, 1000)
    }
  }

  async examine(): Promise<void> {
    const note = (harm: string, isHarmed: boolean) => isHarmed && this.harms.add(harm)
    for (const node of this.#world.nodes.filter(each => each.status === 'up')) {
      note('records are gone', logOf(node, 'orders')?.logStartOffset !== 0)
      note('stamped records are gone', logOf(node, 'stamped')?.logStartOffset !== 0)
      note('expired records stay', logOf(node, 'brief')?.sizeInBytes !== 0)
      note('a producer is forgotten', logOf(node, 'invoices')?.producers.size !== 2)
      note('a tombstone is gone', !this.#hasTombstone(node))
      note('a transaction is aborted', logOf(node, 'invoices')?.logEndOffset !== 3)
    }
    const request = { groupId: 'billing', topics: [{ name: 'orders', partitionIndexes: [0] }] }
    this.#group.nodeId = -1
    const fetched = await this.#group.ask(offsetFetch, 7, request)
    note('an offset is gone', fetched?.topics[0]?.partitions[0]?.committedOffset !== 1)
    const { transactionalId } = this.#producers[0]!.identity
    const coordinator = this.#world.node(await this.#coordinatorOf('transaction', transactionalId))
    note('a transactional id is gone', typeof coordinator.services?.transactions.describe(transactionalId) !== 'object')
  }

  #hasTombstone(node: SimNode): boolean {
    const bytes = Buffer.alloc(65_536)
    return [...(logOf(node, 'table')?.state.segments ?? [])].some(({ file }) =>
      bytes.subarray(0, node.disk.readAt(file.path, bytes, 0)).includes(TOMBSTONE_KEY)
    )
  }

  async #coordinatorOf(kind: 'group' | 'transaction', key: string): Promise<number> {
    for (;;) {
      const id = await coordinatorOf(this.#courier, { kind, key }, 3000)
      if (id !== null) return id
      await pause(this.#courier.room.clock, 100)
    }
  }
}

/** The clock of one broker is off by `aheadMs` while it leads, is replaced, starts again and leads again. Then the clock is
 *  corrected. Returns what went wrong. */
export function oneWrongClock(aheadMs: number): Promise<string[]> {
  return play({ brokers: 3, settings: SETTINGS }, async (world, courier) => {
    const scene = new Scene(world, courier)
    const node = await scene.prepare()
    // A clock that is ahead endangers what was stored before, and one that is behind what it stamps.
    if (aheadMs > 0) await scene.fill()
    node.jumpClock(aheadMs)
    await pause(courier.room.clock, 1000)
    if (aheadMs < 0) await scene.fill()
    for (const step of [() => {}, () => node.stop(), () => node.start(), () => node.jumpClock(-aheadMs)]) {
      await step()
      await scene.wait()
    }
    await scene.examine()
    return [...scene.harms].sort()
  })
}

/** All clocks are put forward at once. Returns what has expired, and whether a producer with the new time was refused. */
export function allClocksCorrected(aheadMs: number): Promise<string[]> {
  return play({ brokers: 3, settings: SETTINGS }, async (world, courier) => {
    const scene = new Scene(world, courier)
    await scene.prepare()
    await scene.fill()
    await scene.wait()
    for (const node of world.nodes) node.jumpClock(aheadMs)
    await scene.write('table', 'key', null, aheadMs)
    await scene.wait()
    await scene.examine()
    return [...scene.harms].sort()
  })
}
