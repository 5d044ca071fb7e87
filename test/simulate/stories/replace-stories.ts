// A scene in which an undeleted topic replaces the topic that has its name. replace-stories.test.ts plays it.
import assert from 'node:assert/strict'
import { askUntil, createOwnTopic, deliver } from '../../../clients/simulate/models/delivery.ts'
import { Courier } from '../../../clients/simulate/world/courier.ts'
import { layoutOf } from '../../../clients/simulate/world/layout.ts'
import type { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { stagedName } from '../../../protocol/calls/replacement.ts'
import type { UndeleteAnswers } from '../../../protocol/calls/undelete.ts'
import { encodeSubscription } from '../../../protocol/cluster/consumer-protocol.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { pause } from '../../../storage/files/pause.ts'
import { LIMIT_MS, play } from './stories.ts'
import { logOf, recordOf, remove, strike, valuesIn, whole } from './undelete-stories.ts'

const NAME = 'orders'
const STAGED = stagedName(NAME)
const GROUP = { groupId: 'billing' }
const OLD_POSITION = 1

/** Rejects if a record or the position of the group is lost, or if a pause does not end. */
export function replacement(seed: number, hasFaults = true): Promise<void> {
  const brokers = seed % 4 === 0 ? 1 : 3
  const layout = layoutOf({ brokers, features: seed % 5 === 0 ? ['directories'] : [] }, seed)
  const settings = {
    'offsets.topic.num.partitions': 1,
    'auto.create.topics.enable': false,
    'default.replication.factor': brokers,
    'min.insync.replicas': Math.min(2, brokers),
    // A node that was away then catches up from a snapshot.
    ...(seed % 2 === 1 && { 'metadata.log.max.record.bytes.between.snapshots': 200 })
  }
  return play({ seed, layout, settings }, (world, courier) => new Scene(world, courier).run(hasFaults), 4 * LIMIT_MS)
}

class Scene {
  readonly #world: SimulatedCluster
  readonly #courier: Courier
  readonly #acked: string[] = []
  #stagedId = ''
  #presentId = ''
  #copiedEnd = 0

  constructor(world: SimulatedCluster, courier: Courier) {
    this.#world = world
    this.#courier = courier
  }

  async run(hasFaults: boolean): Promise<void> {
    const world = this.#world
    const { clock } = this.#courier.room
    await this.#stage()
    const member = await this.#join()
    await this.#pauseAndCopy()
    assert(await this.#write(), 'the pause of a killed command ends')
    await this.#pauseAndCopy()
    const writing = this.#write()
    await pause(clock, 1000)
    const fault = hasFaults ? strike(world, this.#courier) : null
    while (!(await this.#replace())) {
      assert(hasFaults, 'nothing is written during the pause')
      await this.#pauseAndCopy()
    }
    if (!hasFaults) assert.equal((await this.#read()).size, 0, 'reads wait for the removed member')
    await fault
    assert(await writing, 'an idempotent producer continues')
    await whole(world, this.#courier)
    assert.equal(await this.#commit(99, member), ErrorCode.UNKNOWN_MEMBER_ID, 'a stale commit is refused')
    await this.#check()
    for (const node of world.nodes) node.powerOff()
    await Promise.all(world.nodes.map(node => node.start()))
    await whole(world, this.#courier)
    await this.#check()
  }

  /** The producer writes to both topics, so the staged one lacks some of its sequence numbers. */
  async #stage(): Promise<void> {
    const courier = this.#courier
    this.#stagedId = await this.#createAndFill()
    await askUntil(courier, findCoordinator, 3, { key: GROUP.groupId }, each => each.errorCode === ErrorCode.NONE)
    await this.#commit(OLD_POSITION)
    await remove(courier, NAME)
    this.#presentId = await this.#createAndFill()
    await this.#commit(2)
    await this.#step('undelete')
    await this.#step('claim')
  }

  async #createAndFill(): Promise<string> {
    await createOwnTopic(this.#courier, NAME, {})
    await whole(this.#world, this.#courier)
    for (let count = 0; count < 2; count++) assert(await this.#write())
    return this.#world.node(1).services!.metadata.image.topicsByName.get(NAME)!.topicId
  }

  /** Returns whether the record was acknowledged in time. */
  async #write(): Promise<boolean> {
    const courier = new Courier(this.#courier.room, 'writer')
    const { clock } = courier.room
    const baseSequence = this.#acked.length
    const value = `record ${baseSequence}`
    const batch = buildBatch({ producerId: 7, producerEpoch: 0, baseSequence, records: [recordOf(courier, value)] })
    const endMs = clock.monotonicMs() + LIMIT_MS
    const offset = await deliver(courier, NAME, batch, () => clock.monotonicMs() > endMs)
    courier.close()
    if (offset !== null) this.#acked.push(value)
    return offset !== null
  }

  /** Does nothing if an earlier request has replaced the topic after all. */
  async #pauseAndCopy(): Promise<void> {
    const courier = this.#courier
    const [end = 0] = (await this.#step('pause')) ?? []
    while (this.#copiedEnd < end) {
      const value = (await this.#read()).get(this.#copiedEnd)
      if (value === undefined) continue
      const stamp = { producerId: 8, producerEpoch: 0, baseSequence: this.#copiedEnd++ }
      await deliver(courier, STAGED, buildBatch({ ...stamp, records: [recordOf(courier, value)] }), () => false)
    }
  }

  async #replace(): Promise<boolean> {
    return (await this.#step('replace'))?.obstacle === null
  }

  /** Returns null for a refusal. */
  async #step<Action extends keyof UndeleteAnswers>(action: Action): Promise<UndeleteAnswers[Action] | null> {
    const details = Buffer.from(JSON.stringify({ runId: 'run', presentId: this.#presentId, ends: [this.#copiedEnd] }))
    const undeleteRequest = [{ action, name: NAME, newName: STAGED, topicId: this.#stagedId, details }]
    const [answer] = (await this.#ask(describeCluster, 2, { undeleteRequest }, () => true)).undeleteResponse
    return answer?.failure === null ? JSON.parse(answer.report.toString()) : null
  }

  /** The member sends no heartbeats, and its session outlasts the scene. */
  async #join() {
    const protocols = [{ name: 'range', metadata: encodeSubscription(0, { topics: [NAME] }) }]
    const request = { ...GROUP, sessionTimeoutMs: 5 * LIMIT_MS, protocolType: 'consumer', protocols }
    const { memberId, generationId } = await this.#ask(joinGroup, 3, request, isSuccess)
    await this.#ask(syncGroup, 2, { ...GROUP, memberId, generationId }, isSuccess)
    return { memberId, generationIdOrMemberEpoch: generationId }
  }

  async #commit(committedOffset: number, member = {}): Promise<number> {
    const topics = [{ name: NAME, partitions: [{ partitionIndex: 0, committedOffset }] }]
    const codeOf = (response: ResponseOf<typeof offsetCommit>) => response.topics[0]!.partitions[0]!.errorCode
    const final: number[] = [ErrorCode.NONE, ErrorCode.UNKNOWN_MEMBER_ID]
    const request = { ...GROUP, ...member, topics }
    return codeOf(await this.#ask(offsetCommit, 8, request, each => final.includes(codeOf(each))))
  }

  async #read(): Promise<Map<number, string>> {
    const topics = [{ topic: NAME, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }]
    const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 1 << 20, topics }
    const { responses } = await this.#ask(fetch, 10, request, each => isSuccess(each.responses[0]?.partitions[0]))
    return valuesIn(responses[0]!.partitions[0]!.records as Buffer)
  }

  async #check(): Promise<void> {
    let read = await this.#read()
    while (read.size === 0) read = await this.#read()
    // A write whose response is lost just before the switch is both copied and repeated.
    assert.deepEqual([...new Set(read.values())], this.#acked, 'the topic has the records of both, in order')
    for (const node of this.#world.nodes) assert.equal(logOf(node, NAME)?.logEndOffset, read.size)
    const { topics } = await this.#ask(offsetFetch, 7, { ...GROUP, topics: null }, isSuccess)
    const positions = topics.map(each => [each.name, each.partitions[0]?.committedOffset])
    assert.deepEqual(positions, [[NAME, OLD_POSITION]], 'the rename takes the position along')
    const troubles = /metadata-change-failed|log-corrupt|log-not-kept|log-set-aside/
    assert.deepEqual(
      this.#world.lines.filter(each => troubles.test(each.msg)),
      []
    )
  }

  async #ask<A extends Api>(
    api: A,
    version: number,
    request: RequestDraft<A>,
    isDone: (response: ResponseOf<A>) => boolean
  ) {
    let last!: ResponseOf<A>
    await askUntil(this.#courier, api, version, request, response => {
      last = response
      return isDone(response)
    })
    return last
  }
}

function isSuccess(response: { readonly errorCode: number } | undefined): boolean {
  return response?.errorCode === ErrorCode.NONE
}
