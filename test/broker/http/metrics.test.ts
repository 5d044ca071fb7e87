// Tests the values of /metrics after known traffic, and their format. Only the last minutes count for quantiles and for
// the idle share of the event loop.
import { test } from 'tap'
import { AcknowledgeType } from '../../../broker/features/shares/window/acknowledge.ts'
import { GroupMetrics, type GroupSources, groupPieces } from '../../../broker/metrics/groups.ts'
import { Metrics } from '../../../broker/metrics/metrics.ts'
import { writeWhole } from '../../../broker/metrics/partitions.ts'
import { quantile, Recent } from '../../../broker/metrics/recent.ts'
import { type OpenLink, remoteEndOffsets } from '../../../broker/partitions/fetchers/remote-end-offsets.ts'
import { LoopTurns } from '../../../broker/runtime/loop-turns.ts'
import { EARLIEST } from '../../../protocol/constants.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import type { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { shows } from '../../harness/shows.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { type TestBroker, worldOf } from '../broker-fixture.ts'
import { GROUP, NAME, queueOf } from '../features/shares/fixture.ts'
import { producerOn, worldWithTopics } from '../transactions/fixture.ts'
import { commit } from './commit.ts'

async function metricsOf({ broker: { services, memory } }: TestBroker): Promise<Map<string, number>> {
  const texts = await new Metrics({ turns: new LoopTurns(), memory, connections: 1, replicas: services }).read()
  const lines = texts.join('').trim().split('\n')
  return new Map(
    lines
      .filter(line => !line.startsWith('#'))
      .map(line => [line.slice(0, line.lastIndexOf(' ')), Number(line.slice(line.lastIndexOf(' ') + 1))])
  )
}

test('responses are counted by error code, for each partition, and once if they are forwarded', async t => {
  const world = await worldOf(t)
  await world.create('orders')
  await world.create('orders')
  await world.produce('orders', [{ value: 'one' }])
  await world.produce('invented', [{ value: 'one' }])
  const client = await world.client()
  const partitions = [99, 0, 0].map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes: 1000 }))
  await client.send(fetch, 12, { topics: [{ topic: 'orders', partitions }] })
  // Version 4 has no code for the whole response.
  await client.send(findCoordinator, 4, { keyType: 9, coordinatorKeys: ['a', 'b'] })
  const metrics = await metricsOf(world)
  const counted = [...metrics].flatMap(([name, count]) => {
    const [, api, error] = /_errors_total\{request="(\w+)",error="(\w+)"/.exec(name) ?? []
    return api === undefined ? [] : [`${api} ${error} ${count}`]
  })
  t.strictSame(counted.sort(), [
    'CreateTopics NONE 1',
    'CreateTopics TOPIC_ALREADY_EXISTS 1',
    'Fetch NONE 1',
    'Fetch OFFSET_OUT_OF_RANGE 1',
    'Fetch UNKNOWN_TOPIC_OR_PARTITION 2',
    'FindCoordinator INVALID_REQUEST 2',
    'Produce NONE 1',
    'Produce UNKNOWN_TOPIC_OR_PARTITION 1'
  ])
  t.equal(metrics.get('kafka_server_kafkaserver_brokerstate'), 3)
})

test('metrics count records, bytes and requests by topic and API', async t => {
  const world = await worldOf(t)
  await world.create('orders', {}, 2)
  await world.create('payments')
  const records = [{ value: 'one' }, { value: 'two' }, { value: 'three' }]
  t.equal((await world.produce('orders', records)).errorCode, 0)
  t.equal((await world.produce('orders', records)).errorCode, 0)
  t.equal((await world.produce('payments', records, {}, 1)).errorCode, 0)
  t.not((await world.produceBatch('orders', Buffer.alloc(70))).errorCode, 0, 'no valid batch')
  t.not((await world.produce('invented', records)).errorCode, 0)
  const fetched = await world.fetch('orders', 0)
  t.equal((await world.fetch('orders', 99)).errorCode, 1)
  const bytes = (fetched.records as Buffer).length

  const metrics = await metricsOf(world)
  const of = (name: string, topic?: string) =>
    metrics.get(`kafka_server_brokertopicmetrics_${name}_total${topic ? `{topic="${topic}"}` : ''}`)
  t.equal(of('messagesin', 'orders'), 6)
  t.equal(of('messagesin', 'payments'), 3)
  t.equal(of('messagesin'), 9)
  t.equal(of('bytesin', 'orders'), bytes)
  t.equal(of('bytesout', 'orders'), bytes)
  t.equal(of('bytesout', 'payments'), 0)
  t.equal(of('totalproducerequests', 'orders'), 3)
  t.equal(of('failedproducerequests', 'orders'), 1)
  t.equal(of('totalfetchrequests', 'orders'), 2)
  t.equal(of('failedfetchrequests', 'orders'), 1)
  t.equal(of('messagesin', 'invented'), undefined, 'a name that a client invents creates no metric')

  const request = (name: string, api: string) => metrics.get(`kafka_network_requestmetrics_${name}{request="${api}"}`)
  t.equal(request('requests_total', 'Produce'), 5)
  t.equal(request('requests_total', 'FetchConsumer'), 2)
  t.equal(request('requests_total', 'Fetch'), 2)
  t.equal(request('requests_total', 'FetchFollower'), undefined)
  t.equal(request('totaltimems_count', 'Produce'), 5)
  t.equal(request('requestqueuetimems_count', 'FetchConsumer'), 2)
  t.equal(metrics.get('moldau_request_seconds_count{api="Produce"}'), 5)
  t.equal(metrics.get('moldau_request_seconds_bucket{api="Produce",le="+Inf"}'), 5)
  t.ok(metrics.has('kafka_network_requestmetrics_totaltimems{request="Produce",quantile="0.99"}'))

  const partition = (name: string, index: number) => metrics.get(`${name}{topic="orders",partition="${index}"}`)
  t.equal(partition('kafka_log_log_size', 0), bytes)
  t.equal(partition('kafka_log_log_logendoffset', 0), 6)
  t.equal(partition('kafka_log_log_logendoffset', 1), 0, 'a partition that was not used yet')
  t.equal(partition('kafka_topic_partition_current_offset', 0), 6)
  t.equal(partition('kafka_topic_partition_oldest_offset', 0), 0)
  t.equal(partition('kafka_topic_partition_leader', 0), world.broker.services.nodeId)
  t.equal(metrics.get('kafka_topic_partitions{topic="orders"}'), 2)
  t.equal(metrics.get('kafka_controller_kafkacontroller_globaltopiccount'), 2)
  t.equal(metrics.get('kafka_controller_kafkacontroller_globalpartitioncount'), 3)
  t.equal(metrics.get('kafka_controller_kafkacontroller_activebrokercount'), 1)
  t.equal(metrics.get('kafka_server_replicamanager_atminisrpartitioncount'), 3)

  const client = await world.client()
  await client.send(deleteTopics, 6, { topics: [{ name: 'orders' }], timeoutMs: 10_000 })
  await until(() => !world.broker.services.metadata.image.topicsByName.has('orders'), 'the deletion')
  const after = await metricsOf(world)
  t.equal(after.get('kafka_server_brokertopicmetrics_messagesin_total'), 9, 'totals keep the counts of deleted topics')
  t.equal(after.get('kafka_server_brokertopicmetrics_messagesin_total{topic="orders"}'), undefined)
})

test('metrics show the lag of each consumer group in records and in seconds', async t => {
  const world = await worldOf(t)
  await world.create('orders')
  const nowMs = world.clock.nowMs()
  for (const ageMs of [90_000, 60_000, 30_000]) {
    await world.produce('orders', [{ value: 'x', timestamp: nowMs - ageMs }])
  }
  await commit(world, 'late "group"', 'orders', 1)
  await commit(world, 'current', 'orders', 3)
  const metrics = await metricsOf(world)
  const of = (name: string, group: string) =>
    metrics.get(`${name}{consumergroup="${group}",topic="orders",partition="0"}`)
  const late = 'late \\"group\\"'
  t.equal(of('kafka_consumergroup_current_offset', late), 1)
  t.equal(of('kafka_consumergroup_lag', late), 2)
  t.equal(of('kafka_consumergroup_lag', 'current'), 0)
  t.equal(metrics.get(`kafka_consumergroup_lag_sum{consumergroup="${late}",topic="orders"}`), 2)
  t.equal(metrics.get('kafka_consumergroup_members{consumergroup="current"}'), 0)
  const seconds = of('moldau_group_lag_seconds', late) ?? 0
  t.ok(seconds >= 60 && seconds < 70, `${seconds} s`)
  t.equal(of('moldau_group_lag_seconds', 'current'), 0)
})

test('with very many offsets, the metrics of a group are reported by topic', async t => {
  const world = await worldOf(t)
  await world.create('orders')
  await commit(world, 'billing', 'orders', 0)
  const [group] = await new GroupMetrics().read(world.broker.services)
  const offsets = [5, 90, null].map((lagSeconds, index) => ({
    ...group!.offsets[0]!,
    labels: `partition="${index}"`,
    lag: 2,
    lagSeconds
  }))
  const linesUpTo = (limit: number) =>
    [...groupPieces([{ ...group!, offsets }], limit)].join('').match(/^\w+\{(partition|.*topic).*/gm)
  t.equal(linesUpTo(3)?.length, 9)
  t.strictSame(
    [...linesUpTo(2)!],
    [
      'kafka_consumergroup_lag_sum{consumergroup="billing",topic="orders"} 6',
      'moldau_group_lag_seconds{partition="1"} 90'
    ]
  )
})

test('deleted records are no lag, also in a partition that has no replica on the coordinator', async t => {
  const world = await worldOf(t)
  await world.create('orders')
  await commit(world, 'billing', 'orders', 2)
  const { services } = world.broker
  const elsewhere = { ...services, nodeId: services.nodeId + 1, partitions: { get: () => undefined } }
  const send = async (_api: unknown, _version: number, { topics }: RequestOf<typeof listOffsets>) => {
    const offset = topics[0]!.partitions[0]!.timestamp === EARLIEST ? 7 : 10
    return { topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, errorCode: 0, offset }] }] }
  }
  const [group] = await new GroupMetrics().read(
    elsewhere as unknown as GroupSources,
    () => ({ send, close() {} }) as never
  )
  t.equal(group?.offsets[0]?.lag, 3)
})

test('a group that has been stopped for seven days keeps its offset, and has no metrics', async t => {
  const world = await worldOf(t)
  await world.create('orders')
  await world.produce('orders', [{ value: 'x' }, { value: 'y' }])
  await commit(world, 'stopped', 'orders', 1)
  const { groups } = world.broker.services
  const hasMetrics = async () => [...(await metricsOf(world)).keys()].some(name => name.includes('"stopped"'))
  t.ok(await hasMetrics())
  await world.advanceUntil(async () => groups.isIdle('stopped'), 86_400_000, 'the group is idle')
  t.notOk(await hasMetrics())
  t.equal(groups.offsetOf('stopped', 'orders', 0)?.offset, 1)
})

test('each scrape shows the current values and partitions, although unchanged lines come from a cache', async t => {
  const world = await worldOf(t)
  const { services, memory } = world.broker
  const metrics = new Metrics({ turns: new LoopTurns(), memory, connections: 1, replicas: services })
  const ends = async () => [...((await metrics.read()).join('').match(/(?<=^kafka_log_log_logendoffset).*/gm) ?? [])]
  await world.create('a')
  t.strictSame(await ends(), ['{topic="a",partition="0"} 0'])
  await (await world.client()).send(deleteTopics, 5, { topicNames: ['a'], timeoutMs: 10_000 })
  await world.create('b')
  t.strictSame(await ends(), ['{topic="b",partition="0"} 0'])
  await world.produce('b', [{ value: 'x' }])
  t.strictSame(await ends(), ['{topic="b",partition="0"} 1'])
})

test('metrics count open and finished transactions, and a transaction marker adds no time lag to a group', async t => {
  const world = await worldWithTopics(t)
  const producer = await producerOn(world, 'billing', 2)
  await producer.write('a', 'x')
  await producer.commitOffset('g', 'a', 1)
  await producer.finish(true)
  await producer.write('b', 'x')
  world.clock.advance(2000)
  shows(t, Object.fromEntries(await metricsOf(world)), {
    moldau_transactions_open: 1,
    moldau_transaction_oldest_seconds: 2,
    moldau_transactions_committed_total: 1,
    moldau_transactions_aborted_total: 0,
    'kafka_cluster_partition_laststableoffsetlag{topic="b",partition="0"}': 1,
    'moldau_group_lag_seconds{consumergroup="g",topic="a",partition="0"}': 0
  })
})

test('transactions with old timestamps count as late only while the last stable offset stands still', async t => {
  const world = await worldWithTopics(t)
  // Its records have the timestamp -1.
  const producer = await producerOn(world, 'copy', 2)
  const late = async () =>
    (await metricsOf(world)).get('kafka_server_replicamanager_partitionswithlatetransactionscount')
  await producer.write('a', 'x')
  t.equal(await late(), 1)
  await producer.finish(true)
  await producer.write('a', 'y')
  t.equal(await late(), 0, 'the wait of MoldauHangingTransaction begins again')
  t.equal(await late(), 1)
})

test('a group is up to date before aborted records, unless a committed one follows', async t => {
  const world = await worldWithTopics(t)
  const producer = await producerOn(world, 'billing', 2)
  await producer.commitOffset('g', 'a', 0)
  await producer.finish(true)
  for (const isCommitted of [false, true]) {
    await producer.write('a', 'x')
    await producer.finish(isCommitted)
    world.clock.advance(2000)
    const seconds = (await metricsOf(world)).get('moldau_group_lag_seconds{consumergroup="g",topic="a",partition="0"}')
    t.equal(seconds === 0, !isCommitted)
  }
})

test('for lag metrics, a broker gets the end offsets of remote partitions with one request per leader', async t => {
  const asked: string[] = []
  const openLink: OpenLink = brokerId => ({
    async send(_api, _version, request) {
      asked.push(`${brokerId} ${JSON.stringify(request)}`)
      if (brokerId === 3) throw new MoldauError('ERR_REFUSED', 'nothing listens there')
      const partitions = [
        { partitionIndex: 0, errorCode: 0, offset: 7 },
        { partitionIndex: 1, errorCode: 6, offset: -1 }
      ]
      return { topics: [{ name: 'a', partitions }] } as never
    },
    close: () => asked.push(`${brokerId} closed`)
  })
  const wanted = [
    { topic: 'a', index: 0, leaderId: 2 },
    { topic: 'a', index: 0, leaderId: 2 },
    { topic: 'a', index: 1, leaderId: 2 },
    { topic: 'b', index: 0, leaderId: 3 },
    { topic: 'b', index: 1, leaderId: -1 }
  ]
  t.strictSame([...(await remoteEndOffsets(wanted, openLink))], [['a-0', 7]])
  t.equal(asked.length, 4, 'one request and one connection for each leader')
})

test('the text of /metrics follows the Prometheus format', async t => {
  const world = await worldOf(t)
  await world.create('orders')
  await world.produce('orders', [{ value: 'one' }])
  const { services, memory } = world.broker
  const metrics = new Metrics({ turns: new LoopTurns(), memory, connections: 1, replicas: services })
  const [texts, same] = await Promise.all([metrics.read(), metrics.read()])
  t.equal(texts, same, 'simultaneous readers share one reading')
  const text = texts.join('')
  t.ok(text.endsWith('\n'))
  const types = new Map<string, string>()
  const seen = new Set<string>()
  let present = ''
  for (const line of text.trimEnd().split('\n')) {
    const type = /^# TYPE ([a-z_]+) (gauge|counter|histogram)$/.exec(line)
    if (type !== null) {
      present = type[1]!
      t.notOk(types.has(present), `${present} has one group of lines`)
      types.set(present, type[2]!)
    } else if (!/^# HELP [a-z_]+ \S.*$/.test(line)) {
      const sample = /^([a-z_]+)(\{[a-z_]+="[^"\n]*"(,[a-z_]+="[^"\n]*")*\})? -?[\d.e+-]+$/.exec(line)
      if (sample === null) t.fail(line)
      const suffix = types.get(present) === 'histogram' ? /_(bucket|sum|count)$/ : /$^/
      t.equal(sample?.[1]?.replace(suffix, ''), present, line)
      t.notOk(seen.has(`${sample?.[1]}${sample?.[2]}`), line)
      seen.add(`${sample?.[1]}${sample?.[2]}`)
    }
  }
})

test('the metrics for recent activity cover the last one to two minutes', t => {
  const recent = new Recent()
  t.strictSame(recent.growth([10, 1], 1_000), [10, 1], 'at first since the start')
  t.strictSame(recent.growth([12, 1], 31_000), [12, 1])
  t.strictSame(recent.growth([15, 2], 61_000), [5, 1])
  t.strictSame(recent.growth([18, 2], 90_000), [8, 1])
  t.strictSame(recent.growth([20, 2], 121_000), [5, 0])
  t.end()
})

test('whole numbers are written as decimal digits into the metrics buffer', t => {
  const bytes = Buffer.alloc(20)
  for (const value of [0, 9, 10, 99, 100, 4294967296, Number.MAX_SAFE_INTEGER]) {
    t.equal(bytes.toString('latin1', 2, writeWhole(bytes, 2, value)), String(value))
  }
  t.end()
})

test('quantiles of a histogram are interpolated within its buckets', t => {
  t.equal(quantile(0.5, [1, 2, 4], [0, 0, 0, 0]), null)
  t.equal(quantile(0.5, [1, 2, 4], [0, 10, 0, 0]), 1.5)
  t.equal(quantile(0.5, [1, 2, 4], [4, 0, 4, 0]), 1)
  t.equal(quantile(0.75, [1, 2, 4], [4, 0, 4, 0]), 3)
  t.equal(quantile(0.99, [1, 2, 4], [0, 0, 0, 3]), 4, 'the last bound at most')
  t.end()
})

test('dead letters are counted until they are redriven, also after their deletion', async t => {
  const { world, admin } = await queueOf(t, { [NAME]: 'dlq.jobs' })
  const seek = (groupId: string, topicName: string, startOffset: number) => {
    const request = { groupId, topics: [{ topicName, partitions: [{ partitionIndex: 0, startOffset }] }] }
    return until(async () => (await admin.send(alterShareGroupOffsets, 0, request)).errorCode === 0)
  }
  await admin.send(findCoordinator, 2, { key: GROUP })
  await world.create('dlq.jobs')
  await seek(GROUP, 'jobs', 0)
  await world.produce('dlq.jobs', [{ value: 'a' }, { value: 'b' }, { value: 'c' }])
  const name = `moldau_share_dead_letters{consumergroup="${GROUP}",topic="dlq.jobs",partition="0"}`
  t.equal((await metricsOf(world)).get(name), 3)
  await seek(`${GROUP}.redrive`, 'dlq.jobs', 1)
  const topics = [{ name: 'dlq.jobs', partitions: [{ partitionIndex: 0, offset: 3 }] }]
  await admin.send(deleteRecords, 2, { topics, timeoutMs: 10_000 })
  t.equal((await metricsOf(world)).get(name), 2)
})

test('the metrics of groups cover consumer groups and share groups', async t => {
  const { world, admin, worker, add } = await queueOf(t, {}, 'offsets.topic.num.partitions=1')
  await add(10)
  await admin.send(findCoordinator, 3, { key: GROUP })
  const topics = [{ topicName: 'jobs', partitions: [{ partitionIndex: 0, startOffset: 1 }] }]
  await eventually(
    () => admin.send(alterShareGroupOffsets, 0, { groupId: GROUP, topics }),
    each => each.errorCode === 0
  )
  await admin.send(offsetCommit, 8, {
    groupId: 'readers',
    topics: [{ name: 'jobs', partitions: [{ committedOffset: 3 }] }]
  })
  const joining = { memberId: 'a', subscribedTopicNames: ['jobs'] }
  await admin.send(shareGroupHeartbeat, 1, { ...joining, groupId: GROUP })
  await admin.send(consumerGroupHeartbeat, 1, {
    ...joining,
    groupId: 'readers',
    rebalanceTimeoutMs: 1000,
    topicPartitions: []
  })
  const a = await worker('a')
  await a.take()
  await a.acknowledge(5, 9, AcknowledgeType.ACCEPT)
  const metrics = await metricsOf(world)
  for (const [group, lag] of [
    [GROUP, 4],
    ['readers', 7]
  ]) {
    t.equal(metrics.get(`kafka_consumergroup_members{consumergroup="${group}"}`), 1)
    t.equal(metrics.get(`kafka_consumergroup_lag{consumergroup="${group}",topic="jobs",partition="0"}`), lag)
  }
  t.equal(metrics.get('moldau_share_sessions'), 1)
})
