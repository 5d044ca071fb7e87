// Scenes in which a topic is deleted and undeleted. undelete-stories.test.ts plays them.

import assert from 'node:assert/strict'
import { WorldArena } from '../../../clients/simulate/faults/world-arena.ts'
import { CoordinatorLink } from '../../../clients/simulate/models/coordinator-link.ts'
import { askUntil, createOwnTopic, deliver } from '../../../clients/simulate/models/delivery.ts'
import { TransactionalProducer } from '../../../clients/simulate/models/transactional-producer.ts'
import { Courier } from '../../../clients/simulate/world/courier.ts'
import { DATA_DIRECTORY, layoutOf } from '../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import type { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { isSoftDeleted, softDeletedTopics } from '../../../replication/metadata/soft-deleted-topics.ts'
import { pause } from '../../../storage/files/pause.ts'
import { create, LIMIT_MS, play, write } from './stories.ts'

type UndeleteRequest = NonNullable<RequestDraft<typeof describeCluster>['undeleteRequest']>[number]

const DAY_MS = 86_400_000
const FEW_PARTITIONS = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }

const softDeletedFiles = (node: SimNode): string[] =>
  node.disk.filesUnder(DATA_DIRECTORY).filter(each => /\.kept/.test(each))
const softDeletedNames = (node: SimNode): string[] =>
  softDeletedTopics(node.services!.metadata.image).map(each => each.name)
export const logOf = (node: SimNode, topic: string) => node.services?.catalog.get({ topic, partition: 0 })
export const recordOf = (courier: Courier, value: string) => ({
  key: null,
  value: Buffer.from(value),
  timestamp: Math.floor(courier.room.clock.nowMs())
})

export function remove(courier: Courier, name: string): Promise<void> {
  return askUntil(
    courier,
    deleteTopics,
    5,
    { topicNames: [name], timeoutMs: 4000 },
    ({ responses: [only] }) =>
      only?.errorCode === ErrorCode.NONE || only?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  )
}

/** Returns the refusal, or 'done'. */
async function undelete(courier: Courier, nodeId: number, request: UndeleteRequest): Promise<string> {
  const answer = await courier.ask(
    nodeId,
    describeCluster,
    2,
    { undeleteRequest: [{ action: 'undelete', ...request }] },
    15_000
  )
  const response = answer.kind === 'answered' ? answer.response.undeleteResponse[0] : undefined
  return response?.failure === null ? 'done' : (response?.message ?? 'no answer')
}

/** The leader's kept files are damaged, and the other replica is down at first. Returns the answers to an undelete
 *  without and with that replica, and then the log end offsets. */
export function leaderLosesItsCopy(): Promise<unknown[]> {
  return play({ brokers: 3 }, async (world, courier) => {
    const { clock } = courier.room
    const [leader, follower] = world.nodes as [SimNode, SimNode]
    await create(courier, 'orders', [1, 2], { 'min.insync.replicas': '1' })
    for (let count = 0; count < 3; count++) await write(courier, 'orders')
    await remove(courier, 'orders')
    await pause(clock, 1000)
    assert(leader.disk.flipBitAt(softDeletedFiles(leader).find(each => each.endsWith('moldau-kept'))!, 15))
    await follower.stop()
    const without = await undelete(courier, 3, { name: 'orders' })
    await follower.start()
    const withIt = await undelete(courier, 3, { name: 'orders' })
    await pause(clock, 8000)
    return [without, withIt, ...[leader, follower].map(each => logOf(each, 'orders')?.logEndOffset)]
  })
}

const logFiles = (node: SimNode): string[] =>
  node.disk.filesUnder(DATA_DIRECTORY).filter(each => /orders.*\.log$/.test(each))

/** Returns the answers to an undelete without and with --accept-loss, the next offset, and the number of stray logs
 *  before and after a purge. */
export function onlyCopyIsDamaged(): Promise<unknown[]> {
  return play({ brokers: 1 }, async (world, courier) => {
    const node = world.node(1)
    const strays = (): number => logFiles(node).filter(each => each.includes('-stray')).length
    await create(courier, 'orders')
    await write(courier, 'orders')
    await remove(courier, 'orders')
    await pause(courier.room.clock, 1000)
    assert(node.disk.flipBitAt(softDeletedFiles(node).find(each => each.endsWith('moldau-kept'))!, 15))
    const seen: unknown[] = []
    for (const acceptsLoss of [false, true]) seen.push(await undelete(courier, 1, { name: 'orders', acceptsLoss }))
    seen.push(await write(courier, 'orders'), strays())
    await remove(courier, 'orders')
    await undelete(courier, 1, { action: 'purge', name: 'orders' })
    await pause(courier.room.clock, 1000)
    return [...seen, strays()]
  })
}

/** A broker is down during a deletion and a purge. Returns its logs of the topic after its return. */
export function missedPurge(): Promise<string[]> {
  const settings = {
    'metadata.log.max.record.bytes.between.snapshots': 200,
    'internal.metadata.log.segment.bytes': 1000
  }
  return play({ brokers: 3, settings }, async (world, courier) => {
    const node = world.node(3)
    await create(courier, 'orders', [1, 2, 3])
    await write(courier, 'orders')
    node.kill()
    await remove(courier, 'orders')
    assert.equal(await undelete(courier, 1, { action: 'purge', name: 'orders' }), 'done')
    await pause(courier.room.clock, 10_000)
    for (let count = 0; count < 20; count++) await create(courier, `later-${count}`)
    await node.start()
    await pause(courier.room.clock, 2000)
    return logFiles(node)
  })
}

/** The coordinator hears late of an undelete. Returns the first position that it tells afterwards. */
export function lateCoordinator(): Promise<number | undefined> {
  return play({ brokers: 3, settings: { 'offsets.topic.num.partitions': 3 } }, async (world, courier) => {
    const controller = world.nodes.find(each => each.services!.controller.isActive)!
    await create(courier, 'orders', [controller.id])
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 7 }], partitionIndexes: [0] }]
    let link: CoordinatorLink
    for (let number = 0; ; await pause(courier.room.clock, 200)) {
      link = new CoordinatorLink(courier, `group-${number++}`)
      const response = await link.ask(offsetCommit, 8, { groupId: link.groupId, topics })
      if (response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE && link.nodeId !== controller.id) break
    }
    await remove(courier, 'orders')
    await pause(courier.room.clock, 1000)
    // It appends no metadata, and so applies none.
    new WorldArena(world, [], new Map()).hangDisk(link.nodeId - 1, 3000)
    void undelete(courier, controller.id, { name: 'orders' })
    while (softDeletedNames(controller).length > 0) await pause(courier.room.clock, 1)
    assert.deepEqual(softDeletedNames(world.node(link.nodeId)), ['orders'])
    for (; ; link.nodeId = -1) {
      const response = await link.ask(offsetFetch, 4, { groupId: link.groupId, topics })
      if (response?.errorCode === ErrorCode.NONE) return response.topics[0]?.partitions[0]?.committedOffset
    }
  })
}

/** Returns the soft-deleted topics while one clock is two days ahead, and when all are, and then the number of kept files. */
export function expiry(): Promise<unknown[]> {
  return play({ brokers: 3 }, async (world, courier) => {
    await create(courier, 'orders', [1, 2, 3])
    await write(courier, 'orders')
    await remove(courier, 'orders')
    const seen: string[][] = []
    for (const ids of [[1], [2, 3]]) {
      for (const id of ids) world.node(id).jumpClock(2 * DAY_MS)
      await pause(courier.room.clock, 5000)
      seen.push(softDeletedNames(world.node(1)))
    }
    return [...seen, world.nodes.flatMap(softDeletedFiles).length]
  })
}

/** Three topics are deleted where two may be kept, and then the disk gets short. Returns the soft-deleted topics after each. */
export function bounds(): Promise<string[][]> {
  return play(
    {
      brokers: 1,
      settings: {
        'moldau.deleted.topics.max': 2,
        'moldau.log.journal.bytes': 0,
        'moldau.disk.reserve.bytes': 1_000_000
      }
    },
    async (world, courier) => {
      const node = world.node(1)
      for (const name of ['a', 'b', 'c']) {
        await create(courier, name)
        for (let count = 0; count < 3; count++)
          await deliver(courier, name, buildBatch({ records: [recordOf(courier, 'x'.repeat(900_000))] }), () => false)
        await remove(courier, name)
      }
      await pause(courier.room.clock, 3000)
      const counted = softDeletedNames(node)
      node.disk.fill(900_000)
      await pause(courier.room.clock, 5000)
      return [counted, softDeletedNames(node)]
    }
  )
}

/** Returns the soft-deleted topics, and the files of a topic that was deleted on a disk without any room. */
export function fullDisk(): Promise<string[]> {
  return play({ brokers: 1 }, async (world, courier) => {
    const node = world.node(1)
    await create(courier, 'orders')
    await write(courier, 'orders')
    node.disk.fill(0)
    await remove(courier, 'orders')
    await pause(courier.room.clock, 3000)
    return [...softDeletedNames(node), ...node.disk.filesUnder(DATA_DIRECTORY).filter(each => each.includes('orders'))]
  })
}

/** A compacted topic is undeleted, and the power fails `afterMs` after the request. Returns the log's end and size before
 *  the deletion and in the end. */
export function compactedLog(afterMs: number): Promise<{ before: unknown; after: unknown }> {
  const settings = { 'log.cleaner.backoff.ms': 100, 'log.initial.task.delay.ms': 0 }
  return play({ seed: afterMs, layout: layoutOf({ brokers: 1 }, afterMs), settings }, async (world, courier) => {
    const { clock } = courier.room
    const node = world.node(1)
    const figuresOf = (name: string) => [logOf(node, name)?.logEndOffset, logOf(node, name)?.sizeInBytes]
    await create(courier, 'prices', [1], {
      'cleanup.policy': 'compact',
      'segment.ms': '100',
      'min.cleanable.dirty.ratio': '0'
    })
    for (const key of 'abbbbc') {
      await deliver(
        courier,
        'prices',
        buildBatch({ records: [{ ...recordOf(courier, 'x'.repeat(1000)), key: Buffer.from(key) }] }),
        () => false
      )
      await pause(clock, 500)
    }
    while (logOf(node, 'prices')!.sizeInBytes > 4000) await pause(clock, 500)
    const before = figuresOf('prices')
    await remove(courier, 'prices')
    const request = { name: 'prices', topicId: courier.topicIdOf('prices'), newName: 'old' }
    void undelete(courier, 1, request)
    await pause(clock, afterMs)
    node.powerOff()
    await node.start()
    assert.equal(await undelete(new Courier(courier.room, 'again'), 1, request), 'done')
    return { before, after: figuresOf('old') }
  })
}

/** Deletes and undeletes one topic several times during the faults of a seed. Rejects if anything is lost. */
export function underFaults(seed: number): Promise<void> {
  const brokers = seed % 4 === 0 ? 1 : 3
  const layout = layoutOf({ brokers, features: seed % 5 === 0 ? ['directories'] : [] }, seed)
  const settings = {
    ...FEW_PARTITIONS,
    'auto.create.topics.enable': false,
    'default.replication.factor': brokers,
    'min.insync.replicas': Math.min(2, brokers),
    // A node that was away then catches up from a snapshot.
    ...(seed % 2 === 1 && { 'metadata.log.max.record.bytes.between.snapshots': 200 })
  }
  return play({ seed, layout, settings }, (world, courier) => new Mistakes(world, courier).run(), 4 * LIMIT_MS)
}

class Mistakes {
  readonly #world: SimulatedCluster
  readonly #courier: Courier
  readonly #acked = new Map<number, string>()
  /** Whether the transaction with this value was committed. */
  readonly #outcomes = new Map<string, boolean>()
  #name = 'orders'
  #topicId = ''

  constructor(world: SimulatedCluster, courier: Courier) {
    this.#world = world
    this.#courier = courier
  }

  async run(): Promise<void> {
    const courier = this.#courier
    await createOwnTopic(courier, this.#name, {})
    for (let count = 0; count < 2; count++) await write(courier, this.#name)
    this.#topicId = courier.topicIdOf(this.#name)
    const trim = { topics: [{ name: this.#name, partitions: [{ partitionIndex: 0, offset: 1 }] }], timeoutMs: 4000 }
    await askUntil(courier, deleteRecords, 2, trim, each => each.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE)
    await askUntil(courier, findCoordinator, 3, { key: 'billing' }, each => each.errorCode === ErrorCode.NONE)
    for (let round = 1; round <= 4; round++) {
      await this.#round(round)
      await whole(this.#world, courier)
      await this.#checkRecords()
      assert.equal(await this.#position(), round, 'the group has its position')
    }
    assert.deepEqual(
      this.#world.lines.filter(each => /metadata-change-failed|log-corrupt|log-not-kept|log-set-aside/.test(each.msg)),
      []
    )
  }

  async #round(round: number): Promise<void> {
    const courier = this.#courier
    const { dice } = this.#world
    const name = this.#name
    await this.#commit(round)
    const producer = new TransactionalProducer(courier, 'billing', 0)
    assert((await producer.init(5 * LIMIT_MS)) && (await producer.addPartition(name)))
    assert(await producer.send(name, producer.batchOf(name, [recordOf(courier, `transaction ${round}`)])))
    let isDeleted = false
    const writing = this.#writeUntil(() => isDeleted)
    const strikesAt = dice.below(3)
    const faults = strikesAt > 0 ? [strike(this.#world, courier)] : []
    await pause(courier.room.clock, dice.below(40))
    const isAnswered = await this.#delete()
    isDeleted = true
    await writing
    const committed = dice.below(2) === 0
    await askUntil(courier, endTxn, 3, { ...producer.identity, committed }, each => each.errorCode === ErrorCode.NONE)
    this.#outcomes.set(`transaction ${round}`, committed)
    if (dice.below(2) === 0) await this.#reuseName(`orders-${round}`)
    // A request without an answer may still arrive, and would delete the topic again.
    if (strikesAt === 2 || !isAnswered) await Promise.all(faults).then(() => whole(this.#world, courier))
    if (strikesAt !== 1) faults.push(strike(this.#world, courier))
    const request = { name, topicId: this.#topicId, newName: this.#name }
    for (let tries = 0; ; tries++) {
      const answer = await undelete(courier, courier.anyNode(), request)
      if (answer === 'done') break
      assert(tries < 200, answer)
      await pause(courier.room.clock, 200)
    }
    await Promise.all(faults)
  }

  /** Returns whether each attempt has had a definite answer. */
  async #delete(): Promise<boolean> {
    const courier = this.#courier
    const request = { topics: [{ topicId: this.#topicId }], timeoutMs: 4000 }
    let isAnswered = true
    for (; !this.#isSoftDeleted(); await pause(courier.room.clock, 20)) {
      const answer = await courier.ask(courier.anyNode(), deleteTopics, 6, request, 5000)
      const errorCode = answer.kind === 'answered' ? answer.response.responses[0]?.errorCode : null
      if (answer.kind === 'lost' || errorCode === ErrorCode.REQUEST_TIMED_OUT) isAnswered = false
    }
    return isAnswered
  }

  #isSoftDeleted(): boolean {
    return this.#world.nodes.some(
      ({ status, services }) => status === 'up' && isSoftDeleted(services!.metadata.image, this.#topicId)
    )
  }

  /** A client creates the topic again, and uses it. Requests by name would reach the old one on a node that is behind. */
  async #reuseName(otherName: string): Promise<void> {
    const isBehind = (node: SimNode) => node.services?.metadata.image.topicsById.has(this.#topicId)
    await createOwnTopic(this.#courier, this.#name, {})
    if (!this.#world.nodes.some(isBehind)) {
      // A courier ignores leaders with a lower epoch than it knows for the name.
      await write(new Courier(this.#courier.room, 'newcomer'), this.#name)
      await this.#commit(99)
    }
    this.#name = otherName
  }

  async #writeUntil(isDone: () => boolean): Promise<void> {
    const courier = new Courier(this.#courier.room, 'writer')
    while (!isDone()) {
      const value = `record ${this.#acked.size}`
      const offset = await deliver(courier, this.#name, buildBatch({ records: [recordOf(courier, value)] }), isDone)
      assert(offset === null || !this.#acked.has(offset), 'no offset is used twice')
      if (offset !== null) this.#acked.set(offset, value)
      await pause(courier.room.clock, 5)
    }
    courier.close()
  }

  #commit(committedOffset: number): Promise<void> {
    const topics = [{ name: this.#name, partitions: [{ partitionIndex: 0, committedOffset }] }]
    return askUntil(
      this.#courier,
      offsetCommit,
      8,
      { groupId: 'billing', topics },
      each => each.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE
    )
  }

  async #position(): Promise<number | undefined> {
    let position: number | undefined
    await askUntil(this.#courier, offsetFetch, 7, { groupId: 'billing', topics: null }, ({ errorCode, topics }) => {
      position = topics.find(each => each.name === this.#name)?.partitions[0]?.committedOffset
      return errorCode === ErrorCode.NONE
    })
    return position
  }

  async #checkRecords(): Promise<void> {
    const topics = [{ topic: this.#name, partitions: [{ partition: 0, fetchOffset: 1, partitionMaxBytes: 1 << 20 }] }]
    await askUntil(this.#courier, fetch, 10, { isolationLevel: 1, maxBytes: 1 << 20, topics }, ({ responses }) => {
      const answer = responses[0]?.partitions[0]
      if (answer?.errorCode !== ErrorCode.NONE) return false
      assert.equal(answer.logStartOffset, 1, 'deleted records stay deleted')
      assert.equal(answer.lastStableOffset, answer.highWatermark, 'no transaction is open')
      const read = valuesIn(answer.records as Buffer)
      for (const { firstOffset } of answer.abortedTransactions ?? []) read.delete(firstOffset)
      for (const [offset, value] of this.#acked) assert.equal(read.get(offset), value, 'acknowledged records are back')
      for (const [value, isCommitted] of this.#outcomes)
        assert.equal([...read.values()].includes(value), isCommitted, 'a transaction ends as its producer was told')
      for (const node of this.#world.nodes) assert.equal(logOf(node, this.#name)?.logEndOffset, answer.highWatermark)
      return true
    })
  }
}

export function valuesIn(batches: Buffer): Map<number, string> {
  const values = new Map<number, string>()
  for (let at = 0; at < batches.length; at += 12 + batches.readInt32BE(at + 8)) {
    for (const { offset, value } of decodeRecords(batches, at)) values.set(offset, String(value))
  }
  return values
}

/** Begins within the next moments, so that it falls between the steps of the next request. */
export async function strike(world: SimulatedCluster, courier: Courier): Promise<void> {
  const { dice, nodes, network } = world
  const { clock } = courier.room
  await pause(clock, dice.below(dice.pick([20, 80, 200])))
  const node = dice.pick(nodes)
  const fault = dice.pick(['kill', 'power', 'stop', 'all', ...(nodes.length > 1 ? ['wipe', 'isolate', 'pause'] : [])])
  if (fault === 'kill' || fault === 'wipe') node.kill()
  else if (fault === 'stop') await node.stop()
  else if (fault === 'isolate') network.isolate(node.host)
  else if (fault === 'pause') node.pause()
  else for (const each of fault === 'all' ? nodes : [node]) each.powerOff()
  if (fault === 'wipe') node.wipe()
  await pause(clock, dice.below(dice.pick([500, 25_000])))
  node.resume()
  network.healAll()
  await Promise.all(nodes.filter(each => each.process === null).map(each => each.start()))
}

export async function whole(world: SimulatedCluster, courier: Courier): Promise<void> {
  const { nodes } = world
  const isWhole = ({ status, services }: SimNode): boolean =>
    status === 'up' &&
    [...services!.metadata.image.topicsById.values()].every(({ partitions }) =>
      partitions.every(each => each.isr.length === each.replicas.length)
    )
  do await pause(courier.room.clock, 3000)
  while (!nodes.every(isWhole))
}
