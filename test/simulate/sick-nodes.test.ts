// One of three nodes has a problem, and the other two must continue. The disk of the affected node is full or cannot be
// read, or the node does not return after a power failure of all nodes. Whole brokers run in simulated time.
import { test } from 'tap'
import { type Connection, connect } from '../../clients/connection.ts'
import { BROKER_PORT, DATA_DIRECTORY } from '../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../clients/simulate/world/node.ts'
import { type SimClient, SimulatedCluster } from '../../clients/simulate/world/world.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { lastOffset } from '../../protocol/records/batch.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { SECOND_LOG_MS } from '../../replication/controller/elections/log-comparison.ts'

const LIMIT_MS = 60_000
const TOPIC = 'orders'

class Sick {
  readonly world: SimulatedCluster
  readonly client: SimClient
  readonly #connections = new Map<string, Connection>()

  constructor(seed: number, settings: Record<string, string | number>, brokers = 3) {
    this.world = new SimulatedCluster({ seed, brokers, settings: { 'offsets.topic.num.partitions': 1, ...settings } })
    this.client = this.world.client('client')
  }

  /** Creates a topic with replicas on all three nodes. Its three partitions are led by brokers 1, 2 and 3. */
  async start(): Promise<void> {
    await this.world.start()
    await this.world.until(this.#create(), LIMIT_MS)
  }

  async #create(): Promise<void> {
    const assignments = [1, 2, 3].map((first, partitionIndex) => ({
      partitionIndex,
      brokerIds: [first, (first % 3) + 1, ((first + 1) % 3) + 1]
    }))
    const topics = [{ name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments }]
    const created = await (await this.#to(1)).send(createTopics, 7, { topics, timeoutMs: 9000 })
    if (created.topics[0]?.errorCode !== 0) throw new Error(`not created: ${created.topics[0]?.errorMessage}`)
  }

  partition(index: number, seenBy = 1) {
    const topic = this.world.node(seenBy).broker?.services.metadata.image.topicsByName.get(TOPIC)
    const found = topic?.partitions[index]
    if (found === undefined) throw new Error('no such partition')
    return found
  }

  async #to(id: number): Promise<Connection> {
    const { host } = this.world.node(id)
    const known = this.#connections.get(host) ?? (await connect(host, BROKER_PORT, this.client))
    this.#connections.set(host, known)
    return known
  }

  forget(): void {
    for (const each of this.#connections.values()) each.destroy()
    this.#connections.clear()
  }

  /** Asks node `seenBy` for the leader of the partition, and sends a record to that leader. Returns the error code. */
  async send(index: number, bytes = 10, seenBy = 1): Promise<number> {
    const { leader } = this.partition(index, seenBy)
    if (leader < 0) return -1
    const records = buildBatch({
      records: [{ timestamp: this.client.clock.nowMs(), key: null, value: Buffer.alloc(bytes) }]
    })
    const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }]
    const answer = await (await this.#to(leader)).send(produce, 9, { acks: -1, timeoutMs: 1000, topicData })
    return answer.responses[0]?.partitionResponses[0]?.errorCode ?? -1
  }

  /** Sends records until one is acknowledged. Returns the simulated time that this took. */
  async untilWritten(index: number, bytes = 10, seenBy = 1): Promise<number> {
    const beganMs = this.world.nowMs
    while ((await this.world.until(this.send(index, bytes, seenBy), LIMIT_MS)) !== 0) await this.world.run(50)
    return this.world.nowMs - beganMs
  }

  /** Reads the partition from the beginning. Returns the offset after the last record, or an error code. */
  async read(index: number): Promise<{ errorCode: number; endOffset: number }> {
    const connection = await this.#to(this.partition(index).leader)
    let fetchOffset = 0
    for (;;) {
      const partitions = [{ partition: index, fetchOffset, partitionMaxBytes: 1_000_000 }]
      const asked = { maxWaitMs: 0, minBytes: 1, maxBytes: 1_000_000, topics: [{ topic: TOPIC, partitions }] }
      const answer = (await connection.send(fetch, 11, asked)).responses[0]?.partitions[0]
      const records = answer?.records ?? null
      if (answer?.errorCode !== 0 || records === null || records.length === 0) {
        return { errorCode: answer?.errorCode ?? -1, endOffset: fetchOffset }
      }
      fetchOffset = lastOffset(records, 0) + 1
    }
  }

  async commit(groupId: string, committedOffset: number, by: number): Promise<number> {
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset }] }]
    const answer = await (await this.#to(by)).send(offsetCommit, 8, { groupId, topics })
    return answer.topics[0]?.partitions[0]?.errorCode ?? -1
  }

  async committed(groupId: string, by: number): Promise<number> {
    const topics = [{ name: TOPIC, partitionIndexes: [0] }]
    const answer = await (await this.#to(by)).send(offsetFetch, 7, { groupId, topics, requireStable: true })
    return answer.errorCode !== 0 ? -answer.errorCode : (answer.topics[0]?.partitions[0]?.committedOffset ?? -1)
  }
}

test("if a node's disk fills up, produce requests succeed within 2 s; the node rejoins once it has space", async t => {
  const sick = new Sick(4, { 'min.insync.replicas': 2, 'moldau.disk.reserve.bytes': 10_000_000 })
  const { world } = sick
  await sick.start()
  for (const index of [0, 1, 2]) await sick.untilWritten(index)
  world.node(2).disk.fill(5_000_000)
  await world.run(1000)
  for (const index of [0, 1, 2]) {
    const tookMs = await sick.untilWritten(index)
    t.ok(tookMs < 2000, `partition ${index} accepts records after ${tookMs} ms`)
  }
  t.ok(await world.waitFor(() => [0, 1, 2].every(index => !sick.partition(index).isr.includes(2)), 2000))
  t.ok([0, 1, 2].every(index => sick.partition(index).leader !== 2))
  await world.run(20_000)
  const epochs = [0, 1, 2].map(index => sick.partition(index).partitionEpoch)
  await world.run(5000)
  t.strictSame(
    [0, 1, 2].map(index => sick.partition(index).partitionEpoch),
    epochs,
    'the in-sync sets stay unchanged'
  )
  world.node(2).disk.makeRoom()
  t.ok(await world.waitFor(() => [0, 1, 2].every(index => sick.partition(index).isr.length === 3), 10_000))
  world.end()
})

test('if a leader cannot read an old segment, another replica leads, and the damaged log is fetched again', async t => {
  const settings = { 'log.segment.bytes': 1_048_576, 'moldau.tail.cache.bytes': 65_536, 'min.insync.replicas': 2 }
  const sick = new Sick(5, settings)
  const { world } = sick
  await sick.start()
  for (let i = 0; i < 25; i++) await sick.untilWritten(0, 100_000)
  const fault = { operation: 'read', path: `${TOPIC}-0/${'0'.repeat(20)}.log`, code: 'EIO' } as const
  world.node(1).disk.inject(fault)
  t.not((await world.until(sick.read(0), LIMIT_MS)).errorCode, 0)
  t.ok(await world.waitFor(() => sick.partition(0).leader !== 1, 2000))
  t.strictSame(await world.until(sick.read(0), LIMIT_MS), { errorCode: 0, endOffset: 25 })
  world.node(1).disk.withdraw(fault)
  t.ok(await world.waitFor(() => sick.partition(0).isr.length === 3, 30_000), 'all replicas are in sync again')
  t.ok(
    world
      .node(1)
      .disk.filesUnder(DATA_DIRECTORY)
      .some(file => file.includes('-stray/')),
    'the damaged log is set aside'
  )
  world.end()
})

test('if a node stays down after a power failure, the other nodes take over once its session expires', async t => {
  for (const silent of [1, 2, 3]) {
    const sick = new Sick(10 + silent, { 'min.insync.replicas': 1 })
    const { world } = sick
    await sick.start()
    for (const index of [0, 1, 2]) await sick.untilWritten(index)
    sick.forget()
    for (const node of world.nodes) node.powerOff()
    await world.run(100)
    const back: SimNode[] = world.nodes.filter(node => node.id !== silent)
    const started = back.map(node => node.start())
    await world.until(Promise.all(started), LIMIT_MS)
    const [{ id }] = back as [SimNode]
    const isLed = () => [0, 1, 2].every(index => back.some(node => node.id === sick.partition(index, id).leader))
    t.ok(await world.waitFor(isLed, 12_000), `a leader without node ${silent}`)
    for (const index of [0, 1, 2]) await sick.untilWritten(index, 10, id)
    world.end()
  }
})

test("if one node hangs and the other two lose power, they take over once the hung node's session expires", async t => {
  for (const hung of [1, 2, 3]) {
    const sick = new Sick(30 + hung, { 'min.insync.replicas': 1 })
    const { world } = sick
    await sick.start()
    for (const index of [0, 1, 2]) await sick.untilWritten(index)
    sick.forget()
    world.node(hung).pause()
    const others = world.nodes.filter(node => node.id !== hung)
    for (const node of others) node.kill()
    await world.until(Promise.all(others.map(node => node.start())), LIMIT_MS)
    const [{ id }] = others as [SimNode, SimNode]
    const isLed = () => [0, 1, 2].every(index => others.some(node => node.id === sick.partition(index, id).leader))
    t.ok(await world.waitFor(isLed, 12_000), `node ${hung} still accepts connections`)
    world.end()
  }
})

test('if five nodes lose power and only one replica of a partition returns, that replica becomes leader', async t => {
  for (const silent of [
    [2, 3],
    [1, 3],
    [1, 2]
  ]) {
    const sick = new Sick(80, { 'min.insync.replicas': 1 }, 5)
    const { world } = sick
    await sick.start()
    for (const index of [0, 1, 2]) await sick.untilWritten(index)
    sick.forget()
    for (const node of world.nodes) node.powerOff()
    await world.run(100)
    const back = world.nodes.filter(node => !silent.includes(node.id))
    await world.until(Promise.all(back.map(node => node.start())), LIMIT_MS)
    const heir = back.find(({ id }) => id <= 3)!
    const isLed = () => [0, 1, 2].every(index => sick.partition(index, heir.id).leader === heir.id)
    t.ok(await world.waitFor(isLed, SECOND_LOG_MS + 2000), `a leader when only node ${heir.id} has returned`)
    world.end()
  }
})

test('with two of three replicas down, a group coordinator answers reads and refuses writes', async t => {
  const sick = new Sick(20, { 'min.insync.replicas': 2 }, 5)
  const { world } = sick
  await sick.start()
  await world.until(world.node(1).broker!.services.channel.autoCreate(['__consumer_offsets']), LIMIT_MS)
  const offsets = (seenBy: SimNode) =>
    seenBy.broker!.services.metadata.image.topicsByName.get('__consumer_offsets')!.partitions[0]!
  const { leader, replicas } = offsets(world.nodes[0]!)
  // All replicas have the commit when it is acknowledged, but the followers do not know yet that it is committed. At
  // this moment, two brokers are killed.
  t.equal(await world.until(sick.commit('readers', 7, leader), LIMIT_MS), 0)
  const heir = replicas.find(id => id !== leader)!
  const gone = replicas.filter(id => id !== heir)
  for (const id of gone) world.node(id).kill()
  t.ok(await world.waitFor(() => `${offsets(world.node(heir)).isr}` === `${heir}`, 5000))
  await world.run(100)
  t.equal(await world.until(sick.committed('readers', heir), LIMIT_MS), 7)
  t.equal(await world.until(sick.commit('readers', 8, heir), LIMIT_MS), ErrorCode.COORDINATOR_NOT_AVAILABLE)
  t.equal(await world.until(sick.committed('readers', heir), LIMIT_MS), 7)
  await world.until(Promise.all(gone.map(id => world.node(id).start())), LIMIT_MS)
  t.ok(await world.waitFor(() => offsets(world.node(heir)).isr.length === 3, LIMIT_MS))
  t.equal(await world.until(sick.commit('readers', 8, heir), LIMIT_MS), 0)
  world.end()
})

test('controller.quorum.fetch.timeout.ms: after this time the other nodes replace a silent controller', async t => {
  for (const timeoutMs of [1000, 10_000]) {
    const { world } = new Sick(90, { 'controller.quorum.fetch.timeout.ms': timeoutMs })
    await world.start()
    const isActive = (node: SimNode) => node.broker?.services.controller.isActive === true
    const first = world.nodes.find(isActive) as SimNode
    first.pause()
    const isReplaced = () => world.nodes.some(node => node !== first && isActive(node))
    t.notOk(await world.waitFor(isReplaced, timeoutMs / 2), `not after half of ${timeoutMs} ms`)
    t.ok(await world.waitFor(isReplaced, timeoutMs / 2 + 3000))
    world.end()
  }
})
