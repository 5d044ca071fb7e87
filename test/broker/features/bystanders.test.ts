// A feature costs nothing for the topics and groups that do not use it, and its failure does not reach them. An
// unrelated topic and group go through their whole life beside more and more users of each folder of broker/features.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import path from 'node:path'
import { test } from 'tap'
import { carryOut } from '../../../broker/features/mirror/requests.ts'
import { BROKER_PORT, DATA_DIRECTORY, hostOf } from '../../../clients/simulate/world/layout.ts'
import { DEFAULT_MIRROR_SETTINGS } from '../../../protocol/calls/mirror-description.ts'
import { INTERNAL_TOPICS } from '../../../protocol/constants.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import { MIRRORS_MAX } from '../../../replication/controller/mirrors/mirrors.ts'
import { remoteLogOf } from '../../../replication/metadata/store-state.ts'
import { PROJECT } from '../../harness/directories.ts'
import { assertNoErrors, DEAD_LETTER_TOPIC, Stage, type StageOptions } from './stage.ts'

interface Feature extends StageOptions {
  prepare?(stage: Stage): Promise<unknown>
  addUsers(stage: Stage, names: string[]): Promise<unknown>
  /** The bystander needs only the nodes 1 and 2. */
  fail(stage: Stage, names: string[]): unknown
}

const ON_THIRD = [[3]]
const STORE = { 'moldau.remote.store': 'file:///unused' }
/** Each period of background work divides this time, so two such spans have the same background. */
const SPAN_MS = 10_000

async function addTopics(stage: Stage, names: string[], settings = {}, nodeId = 3): Promise<void> {
  await stage.create(names, [[nodeId]], settings)
  await stage.produce(names, nodeId)
}

async function addGroup(stage: Stage, groupId: string, name: string): Promise<void> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
  assertNoErrors((await stage.send(offsetCommit, 8, { groupId, topics }, stage.coordinator)).topics[0]!.partitions)
}

/** A text says why a feature has no users to count. */
const FEATURES: Readonly<Record<string, Feature | string>> = {
  backup: {
    settings: { ...STORE, 'moldau.remote.backup.interval.ms': SPAN_MS },
    addUsers: addTopics,
    fail: ({ store }) => (store.faults.down = 'hangs')
  },
  'group-checks': 'runs only while a request asks about a group',
  kafkajs: {
    prepare: stage => addTopics(stage, ['orders']),
    async addUsers(stage, names) {
      const kafka = stage.kafkajs(`application-of-${names.length}`)
      const start = async (groupId: string, index: number): Promise<void> => {
        const consumer = kafka.consumer({ groupId, heartbeatInterval: SPAN_MS, maxWaitTimeInMs: SPAN_MS })
        await consumer.subscribe({ topic: 'orders', fromBeginning: true })
        const commit = new Promise(resolve => consumer.on(consumer.events.COMMIT_OFFSETS, resolve))
        await consumer.run({ eachMessage: async () => {} })
        // Most groups stop, because the fetches of all would take long to simulate.
        if (index % 10 > 0) await commit.then(() => consumer.disconnect())
      }
      await stage.done(Promise.all(names.map(start)))
    },
    async fail({ world }) {
      for (const count of [10, 90]) world.network.powerOff(`application-of-${count}`)
      await world.run(4 * SPAN_MS)
    }
  },
  mirror: {
    hasMirror: true,
    settings: { 'moldau.mirror.refresh.interval.ms': SPAN_MS },
    async addUsers(stage, names) {
      await addTopics(stage, names.slice(0, 10), {}, 4)
      const from = [{ host: hostOf(4), port: BROKER_PORT }]
      for (const name of names.slice(0, MIRRORS_MAX - stage.services().mirrors.reports().length)) {
        const settings = { ...DEFAULT_MIRROR_SETTINGS, from, topics: name, groups: '' }
        const request = { action: 'create', name, settings, properties: {}, validateOnly: false } as const
        await stage.done(carryOut(stage.services().mirrors, request))
      }
      await stage.until('a copy', () => stage.services().metadata.image.topicsByName.has(names[0]!))
    },
    fail({ world }) {
      for (const id of [4, 5, 6]) world.node(id).pause()
    }
  },
  repair: {
    settings: { 'moldau.log.scrub.interval.ms': SPAN_MS },
    addUsers: addTopics,
    async fail(stage, names) {
      const { disk } = stage.world.node(3)
      // A running broker has the records in its memory, and would repair them.
      await stage.done(stage.world.node(3).stop())
      await stage.world.start()
      for (const name of names)
        assert(disk.damageForGood(path.join(DATA_DIRECTORY, `${name}-0`, `${'0'.repeat(20)}.log`), 100))
      const replicas = names.map(name => stage.services(3).partitions.get(stage.topic(name).topicId, 0)!)
      await stage.until('the scrub', () => replicas.every(each => each.log.damagedRanges.length > 0))
    }
  },
  rollback: 'runs only for `moldau can-roll-back`',
  schemas: {
    addUsers: (stage, names) => stage.create(names, ON_THIRD, { 'confluent.value.schema.validation': true }),
    fail: stage => stage.done(Promise.all([1, 2, 3].map(id => stage.services(id).schemas.close())))
  },
  shares: {
    settings: { 'share.coordinator.state.topic.replication.factor': 1, 'share.coordinator.state.topic.min.isr': 1 },
    prepare: stage => stage.create(['jobs'], ON_THIRD),
    async addUsers(stage, names) {
      await stage.set('GROUP', names, DEAD_LETTER_TOPIC, 'dlq.jobs')
      for (const name of names) assert.equal(await stage.subscribe(name, 'jobs'), 'NONE')
    },
    fail: ({ world }) => world.node(3).kill()
  },
  tiering: {
    settings: { ...STORE, 'moldau.remote.backup.interval.ms': -1, 'remote.log.manager.task.interval.ms': SPAN_MS },
    async addUsers(stage, names) {
      await addTopics(stage, names, { 'remote.storage.enable': true, 'internal.segment.bytes': 200 })
      await stage.produce(names, 3)
      const last = { topicId: stage.topic(names.at(-1)!).topicId, partition: 0 }
      await stage.until('the upload', () => remoteLogOf(stage.services().metadata.image, last).endOffset > 0)
    },
    fail(stage, names) {
      stage.store.faults.down = 'refuses'
      return stage.produce(names, 3)
    }
  },
  undelete: {
    settings: { 'moldau.deleted.topics.max': 1000 },
    async addUsers(stage, names) {
      await addTopics(stage, names)
      for (const name of names) await addGroup(stage, name, name)
      await stage.delete(names)
    },
    fail: ({ world }) => world.node(3).kill()
  }
}

async function consume(stage: Stage, name: string): Promise<void> {
  const topics = [{ topic: name, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }]
  const { coordinator } = stage
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
  const join = { groupId: name, sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000, protocolType: 'test', protocols }
  const { memberId, generationId } = await stage.send(joinGroup, 3, join, coordinator)
  const member = { groupId: name, memberId, generationId }
  assertNoErrors([await stage.send(syncGroup, 2, member, coordinator)])
  assertNoErrors((await stage.send(fetch, 12, { maxBytes: 1000, topics }, 1)).responses[0]!.partitions)
  assertNoErrors([await stage.send(leaveGroup, 2, member, coordinator)])
  await addGroup(stage, name, name)
}

async function moveLeaders(stage: Stage, name: string, partitions: number[]): Promise<void> {
  const topics = [{ name, partitions: partitions.map(partitionIndex => ({ partitionIndex, replicas: [2, 1] })) }]
  assertNoErrors([await stage.send(alterPartitionReassignments, 0, { topics })])
  const { replicaElectionResults } = await stage.send(electLeaders, 2, {
    topicPartitions: [{ topic: name, partitions }]
  })
  assertNoErrors(replicaElectionResults.flatMap(each => each.partitionResult))
}

/** Returns the memory that the brokers have accounted for just before the deletion. */
async function liveAsBystander(stage: Stage, name: string): Promise<number> {
  const partitions = [0, 1, 2]
  const replicas = partitions.map(() => [1, 2])
  await stage.create([name], replicas, { 'moldau.remote.backup.enable': false })
  for (const index of partitions) await stage.produce([name], 1, index)
  await consume(stage, name)
  await moveLeaders(stage, name, partitions)
  await stage.world.run(2000)
  await stage.set('TOPIC', [name], 'retention.ms', '1')
  await stage.world.run(4000)
  const { topicId } = stage.topic(name)
  for (const id of [1, 2])
    for (const index of partitions)
      assert.equal(stage.services(id).partitions.get(topicId, index)?.logStartOffset, 1, 'retention has not run')
  const bytes = memoryOf(stage)
  await stage.delete([name])
  assertNoErrors((await stage.send(deleteGroups, 2, { groupsNames: [name] }, stage.coordinator)).results)
  return bytes
}

const sumOf = (numbers: number[]): number => numbers.reduce((sum, each) => sum + each, 0)
const running = ({ world }: Stage) => world.nodes.flatMap(each => each.services ?? [])

function memoryOf(stage: Stage): number {
  return sumOf(running(stage).flatMap(({ limits }) => Object.values(limits).map(each => each.usedBytes)))
}

/** Their number depends on when waiting requests are answered and idle connections are closed. */
const PACED = /^Fetch|Heartbeat$|^ApiVersions$/

function totalsOf(stage: Stage) {
  const all = running(stage)
  const requests = all.flatMap(({ measures }) => [...measures.requests].filter(([api]) => !PACED.test(api)))
  const logs = all.flatMap(({ partitions }) => [...partitions.all()])
  const internal = logs.filter(each => each.isLeader && INTERNAL_TOPICS.has(each.topicPartition.topic))
  return {
    requests: sumOf(requests.flatMap(([, times]) => [...times.total.counts])),
    storeRequests: sumOf(Object.values(stage.store.requests)),
    records: stage.services().metadata.endOffset + sumOf(internal.map(each => each.logEndOffset))
  }
}

/** What a span with a bystander takes beyond an idle one. */
async function costOfBystander(stage: Stage, name: string) {
  const { world } = stage
  await world.run(SPAN_MS)
  const first = totalsOf(stage)
  await world.run(SPAN_MS)
  const second = totalsOf(stage)
  const endMs = world.nowMs + SPAN_MS
  const bytesBefore = memoryOf(stage)
  const bytes = await liveAsBystander(stage, name)
  assert(world.nowMs < endMs, 'the bystander has had to wait')
  await world.run(endMs - world.nowMs)
  const third = totalsOf(stage)
  const added = (key: keyof typeof first): number => third[key] - second[key] - (second[key] - first[key])
  const kibibytes = Math.round((bytes - bytesBefore) / 1024)
  return { requests: added('requests'), storeRequests: added('storeRequests'), records: added('records'), kibibytes }
}

/** A timer may fall on either side of a span's end. Any work for each of ten users is more than this. */
const TOLERANCE = 5

test('each folder of broker/features has a row', async t => {
  const entries = readdirSync(path.join(PROJECT, 'broker/features'), { withFileTypes: true })
  const folders = entries.filter(each => each.isDirectory()).map(each => each.name)
  t.strictSame(Object.keys(FEATURES).sort(), folders.sort())
})

for (const [folder, feature] of Object.entries(FEATURES)) {
  if (typeof feature === 'string') continue
  test(`${folder}: a bystander costs the same beside 0, 10 and 100 users, and beside their failure`, async t => {
    const stage = await Stage.start(t, feature)
    await feature.prepare?.(stage)
    const alone = await costOfBystander(stage, 'bystander-0')
    const compare = async (name: string): Promise<void> => {
      const cost = await costOfBystander(stage, name)
      const grown = Object.entries(cost).filter(([key, count]) => count > alone[key as keyof typeof cost] + TOLERANCE)
      t.strictSame(grown, [], `${name}: ${JSON.stringify(cost)}, and alone ${JSON.stringify(alone)}`)
    }
    const names = Array.from({ length: 100 }, (_, index) => `user-${index}`)
    await feature.addUsers(stage, names.slice(0, 10))
    await compare('bystander-10')
    await feature.addUsers(stage, names.slice(10))
    await compare('bystander-100')
    await feature.fail(stage, names)
    await compare('bystander-of-failure')
  })
}
