// Streams groups (KIP-1071) on one coordinator with a simulated clock.
import { test } from 'tap'
import { NO_TASKS, type Role, StreamsGroup, type Target } from '../../../broker/groups/streams/group.ts'
import {
  type StreamsRequest,
  type StreamsResponse,
  streamsHeartbeat
} from '../../../broker/groups/streams/heartbeat.ts'
import type { TopicCreator } from '../../../broker/groups/streams/statuses.ts'
import {
  layoutOf,
  StatusCode as S,
  type Subtopology,
  topologyRefusal
} from '../../../broker/groups/streams/topology.ts'
import { ErrorCode as E } from '../../../protocol/errors.ts'
import { shows } from '../../harness/shows.ts'
import { CLIENT, ClassicConsumer, Scene } from './consumer/consumer-fixture.ts'
import { TestSurroundings } from './surroundings.ts'

const internal = (name: string, partitions = 0) => ({ name, partitions, replicationFactor: 0, topicConfigs: [] })
const topologyOf = (...parts: Partial<Subtopology>[]) => ({
  epoch: 0,
  subtopologies: parts.map((part, i) => ({
    subtopologyId: `${i}`,
    sourceTopics: [],
    sourceTopicRegex: [],
    stateChangelogTopics: [],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
    ...part
  }))
})
const COUNTING = topologyOf({ sourceTopics: ['t'], stateChangelogTopics: [internal('store')] })

class Thread {
  epoch = 0
  tasks: Target = NO_TASKS
  last: StreamsResponse = {}
  create: TopicCreator = async topics => {
    for (const { name, partitions } of topics) this.#scene.surroundings.setTopic(name, partitions)
    return null
  }
  readonly #scene: Scene
  readonly #memberId: string

  /** The first letter of the member id is the process id. */
  constructor(scene: Scene, memberId: string) {
    this.#scene = scene
    this.#memberId = memberId
  }

  get statuses() {
    return this.last.status?.map(each => each.statusCode)
  }

  has(role: Role): number[] {
    return this.tasks[role].flatMap(each => each.partitions)
  }

  async beat(fields: Partial<StreamsRequest> = {}): Promise<number> {
    const joins = this.epoch === 0
    const request: StreamsRequest = {
      groupId: 'g',
      memberId: this.#memberId,
      memberEpoch: this.epoch,
      endpointInformationEpoch: this.last.endpointInformationEpoch ?? 0,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: 20_000,
      topology: joins ? COUNTING : null,
      processId: this.#memberId.charAt(0),
      userEndpoint: null,
      clientTags: null,
      taskOffsets: null,
      taskEndOffsets: null,
      shutdownApplication: false,
      ...(joins ? NO_TASKS : this.tasks),
      ...fields
    }
    const scene = this.#scene
    this.last = await scene.done(
      scene.coordinator.ask(StreamsGroup, 'g', joins, (group, context) =>
        streamsHeartbeat(group, context, request, CLIENT, this.create)
      )
    )
    const { memberEpoch = 0, activeTasks, standbyTasks, warmupTasks, errorCode = 0 } = this.last
    this.epoch = memberEpoch
    if (activeTasks) this.tasks = { activeTasks, standbyTasks, warmupTasks } as Target
    return errorCode
  }
}

async function open(settings = {}) {
  const scene = await Scene.open({
    'group.streams.assignment.interval.ms': 0,
    'group.streams.initial.rebalance.delay.ms': 0,
    ...settings
  })
  return { scene, a: new Thread(scene, 'a'), b: new Thread(scene, 'b') }
}

test('partition counts of internal topics are derived from the source topics and from co-partitioning', async t => {
  const surroundings = new TestSurroundings()
  const join = (sourceTopics: number[], repartitionSourceTopics: number[]) => [
    { sourceTopics, sourceTopicRegex: [], repartitionSourceTopics }
  ]
  const topology = topologyOf(
    { repartitionSourceTopics: [internal('free'), internal('fixed', 9)], stateChangelogTopics: [internal('store')] },
    { sourceTopics: ['u'], repartitionSourceTopics: [internal('joined')], copartitionGroups: join([0], [0]) },
    { sourceTopics: ['t'], repartitionSinkTopics: ['free', 'fixed', 'joined'] }
  )
  t.equal(topologyRefusal(topology), null)
  shows(t, layoutOf(topology, surroundings.topics).blockingStatus, {
    statusCode: S.MISSING_SOURCE_TOPICS,
    statusDetail: 'Source topics t, u are missing.'
  })
  surroundings.setTopic('t', 4)
  surroundings.setTopic('u', 2)
  t.strictSame(
    layoutOf(topology, surroundings.topics).missing.map(each => `${each.name} ${each.partitions}`),
    ['free 4', 'fixed 9', 'store 9', 'joined 2']
  )
  surroundings.setTopic('store', 3)
  for (const each of [topology, topologyOf({ sourceTopics: ['t', 'u'], copartitionGroups: join([0, 1], []) })]) {
    t.equal(layoutOf(each, surroundings.topics).blockingStatus?.statusCode, S.INCORRECTLY_PARTITIONED_TOPICS)
  }
  for (const part of [
    {},
    { sourceTopics: ['t', 't'] },
    { repartitionSourceTopics: [internal('loop')], repartitionSinkTopics: ['loop'] },
    { sourceTopics: ['t'], copartitionGroups: join([1], []) },
    { sourceTopics: ['t'], stateChangelogTopics: [internal('store', 1)] }
  ])
    t.equal(topologyRefusal(topologyOf(part))?.errorCode, E.STREAMS_INVALID_TOPOLOGY)
})

test('tasks are assigned after the initial delay and the creation of the internal topics', async t => {
  const { scene, a } = await open({ 'group.streams.initial.rebalance.delay.ms': 3000 })
  const { create } = a
  a.create = async () => 'too few brokers'
  await scene.converge(a)
  t.strictSame([a.statuses, scene.listed], [[S.ASSIGNMENT_DELAYED, S.MISSING_INTERNAL_TOPICS], 'streams NotReady'])
  shows(t, a.last, {
    heartbeatIntervalMs: 5000,
    status: [
      { statusCode: S.ASSIGNMENT_DELAYED },
      { statusDetail: 'Internal topics are missing: store; too few brokers' }
    ]
  })
  a.create = create
  await scene.clock.advance(2_999)
  await scene.converge(a)
  t.strictSame([a.statuses, a.has('activeTasks')], [[S.ASSIGNMENT_DELAYED], []])
  await scene.clock.advance(1)
  await a.beat()
  t.strictSame([a.statuses, a.has('activeTasks'), scene.listed], [[], [0, 1, 2, 3], 'streams Stable'])
})

test('an active task moves only after it was revoked, and the number of standby tasks is configurable', async t => {
  const { scene, a, b } = await open({ 'group.streams.num.standby.replicas': 1 })
  await scene.converge(a)
  const { epoch } = a
  await b.beat()
  await a.beat()
  await scene.restart('crash')
  await b.beat()
  t.strictSame([b.has('activeTasks'), b.has('standbyTasks')], [[], [0, 1]])
  await scene.converge(a, b)
  t.strictSame(
    [b.has('activeTasks'), a.has('standbyTasks')],
    [
      [2, 3],
      [2, 3]
    ]
  )
  t.strictSame([await scene.commit('a', epoch, 0), await scene.commit('a', epoch, 2)], [0, E.STALE_MEMBER_EPOCH])
  scene.surroundings.ofGroups.set('streams.num.standby.replicas', '0')
  await scene.converge(a, b)
  t.strictSame([a.has('standbyTasks'), scene.listed], [[], 'streams Stable'])
})

test('a member is not assigned a task while another member of the same process still holds that task', async t => {
  const { scene, a, b } = await open({ 'group.streams.num.standby.replicas': 1 })
  await scene.converge(a, b, a, b)
  const sibling = new Thread(scene, 'b2')
  await a.beat({ memberEpoch: -1 })
  await scene.converge(sibling)
  t.strictSame(sibling.tasks, NO_TASKS)
  await scene.converge(b, sibling)
  t.equal(sibling.has('activeTasks').length, 2)
})

test('heartbeat responses contain the endpoints only after a change, and once after a coordinator restart', async t => {
  const { scene, a } = await open()
  await a.beat({ userEndpoint: { host: 'h', port: 1 } })
  await a.beat()
  const expected = [
    {
      userEndpoint: { host: 'h', port: 1 },
      activePartitions: [{ topic: 't', partitions: [0, 1, 2, 3] }],
      standbyPartitions: []
    }
  ]
  for (let i = 0; i < 3; i++) {
    t.strictSame(a.last.partitionsByUserEndpoint, expected)
    await a.beat()
    t.equal(a.last.partitionsByUserEndpoint, null)
    await scene.restart('clean')
    await a.beat()
  }
})

test('heartbeat statuses report a stale topology, missing client tags and a shutdown request', async t => {
  const { scene, a, b } = await open({ 'group.streams.rack.aware.assignment.tags': 'zone' })
  const fields = { topology: { ...COUNTING, epoch: 1 }, clientTags: [{ key: 'zone', value: 'x' }] }
  await a.beat(fields)
  t.equal(await b.beat({ topology: { ...topologyOf({ sourceTopics: ['t'] }), epoch: 1 } }), E.INVALID_REQUEST)
  await scene.converge(a, b)
  t.strictSame([b.statuses, b.tasks], [[S.STALE_TOPOLOGY, S.MISSING_CLIENT_TAGS], NO_TASKS])
  await b.beat({ memberEpoch: -1, shutdownApplication: true })
  await a.beat()
  t.strictSame(a.statuses, [S.SHUTDOWN_APPLICATION])
  await a.beat({ memberEpoch: -1 })
  const next = new Thread(scene, 'c')
  await next.beat(fields)
  t.strictSame(next.statuses, [])
})

test('a member gets its previous tasks back after a static restart, and after a group seek', async t => {
  const { scene, a, b } = await open()
  await a.beat({ instanceId: 'i' })
  await scene.converge(b, a, b)
  const successor = new Thread(scene, 'a2')
  await a.beat({ instanceId: 'i', memberEpoch: -2 })
  await successor.beat({ instanceId: 'i' })
  t.strictSame([successor.tasks, successor.epoch], [a.tasks, b.epoch])
  const before = b.has('activeTasks')
  await scene.seek(9)
  t.strictSame([await b.beat(), await b.beat(), b.has('activeTasks')], [E.FENCED_MEMBER_EPOCH, 0, before])
})

test('an application can switch from the classic to the streams protocol only while it is stopped', async t => {
  const { scene, a } = await open()
  await new ClassicConsumer(scene).join()
  t.equal(await a.beat(), E.GROUP_ID_NOT_FOUND)
  await scene.clock.advance(10_000)
  t.strictSame([await a.beat(), await new ClassicConsumer(scene).join()], [0, E.INCONSISTENT_GROUP_PROTOCOL])
})

test('a request to shut down the application is cleared when all static members have left', async t => {
  const { a, b } = await open()
  await a.beat({ instanceId: 'i' })
  await a.beat({ instanceId: 'i', memberEpoch: -2, shutdownApplication: true })
  await b.beat({ instanceId: 'i' })
  t.strictSame(b.statuses, [])
})
