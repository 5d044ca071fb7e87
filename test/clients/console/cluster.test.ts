// The pages about brokers, the quorum and moves, on three broker processes.

import { type Test, test } from 'tap'
import type { Static, TSchema } from 'typebox'
import { Value } from 'typebox/value'
import { remainingMoves } from '../../../clients/console/api/moves/previewed.ts'
import { BrokerDetails, BrokerList, MovePreview, Moves, Quorum } from '../../../clients/console/contract/cluster.ts'
import { Overview, Topic, TopicList } from '../../../clients/console/contract/contract.ts'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import { type Layout, moveOf } from '../../../clients/operations/balance/layout.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { over } from '../../cluster/local.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { hasAccessibleDialog, isAccessible } from './accessibility.ts'
import { openPage, WITHOUT_CHROMIUM } from './chromium.ts'
import { send } from './secured-console.ts'

test('a run keeps to its preview, or says what has changed', t => {
  const broker = (id: number) => ({ id, rack: null, machine: null, isLive: true, freeBytes: 1000 })
  const on = (partition: number, id: number) => ({
    topic: 'a',
    partition,
    replicas: [id],
    leader: id,
    bytes: 1,
    load: 0,
    bytesIn: 0
  })
  const previewed = [moveOf(on(0, 1), [2]), moveOf(on(1, 1), [3])]
  const after = (changes: Partial<Layout>) => () =>
    remainingMoves(
      { brokers: [1, 2, 3].map(broker), partitions: [on(0, 1), on(1, 1)], ...changes },
      { kind: 'drain', nodes: [1] },
      previewed
    )
  t.strictSame(after({})(), previewed)
  t.strictSame(after({ partitions: [on(0, 2), on(1, 1), on(2, 3)] })(), previewed.slice(1))
  t.strictSame(after({ partitions: [] })(), [], 'the topic was deleted')
  t.strictSame(after({ partitions: [{ ...on(0, 2), leader: -1 }] })(), [], 'only the election has failed')
  t.throws(after({ partitions: [on(0, 3), on(1, 1)] }), /a:0 has other replicas/)
  t.throws(after({ partitions: [{ ...on(0, 1), leader: -1 }, on(1, 1)] }), /a:0 has no leader/)
  t.throws(after({ partitions: [on(0, 1), on(1, 1), on(2, 1)] }), /a:2 has got a replica on a broker to drain/)
  t.throws(after({ brokers: [broker(1), broker(2), { ...broker(3), isLive: false }] }), /broker 3 is stopped/)
  t.end()
})

async function threeNodes(t: Test) {
  const nodes = await layOutAnywhere({ directory: temporaryDirectory(), brokers: 3, withConsole: true })
  const { cluster } = over(t, nodes)
  await cluster.start()
  const address = `http://localhost:${nodes[0]?.consolePort}`
  const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, 'test'), clientId: 'shop' })
  t.teardown(() => remote.close())
  const ask = async (line: string, body?: object) => {
    const { status, text } = await send(address, {}, line, body)
    return { status, data: JSON.parse(text) }
  }
  /** Waits for a response that follows its schema and for which `holds` is true. */
  const read = async <T extends TSchema>(
    path: string,
    schema: T,
    holds: (data: Static<T>) => boolean = () => true
  ): Promise<Static<T>> => {
    const answer = () => ask(`GET /api/${path}`).catch(() => ({ data: null }))
    return (await eventually(answer, ({ data }) => Value.Check(schema, data) && holds(data))).data
  }
  const create = async (name: string, brokers: readonly number[]): Promise<void> => {
    const assignments = brokers.map((id, partitionIndex) => ({ partitionIndex, brokerIds: [id] }))
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments }]
    await remote.any(createTopics, { topics, timeoutMs: 30_000 })
    await read(`topics/${name}`, Topic)
  }
  await read('brokers', BrokerList, ({ brokers }) => brokers.filter(each => each.state === 'running').length === 3)
  return { cluster, address, remote, ask, read, create }
}

test('the console shows and changes a cluster of three nodes', longOnly, async t => {
  const { cluster, address, remote, ask, read, create } = await threeNodes(t)
  await create('orders', [1, 1, 1])
  // A throttle lets a whole fetch pass now and then, so each partition needs several fetches.
  for (const partition of [0, 1, 2, 0, 1, 2, 0, 1, 2, 0, 1, 2]) {
    await ask('POST /api/topics/orders/records', { partition, value: 'x'.repeat(900_000) })
  }

  await t.test('another broker reports its own clients and settings', async t => {
    await remote.to(2, describeCluster, {})
    shows(t, await ask('PATCH /api/brokers/2', { settings: { 'log.retention.ms': '2d' } }), { status: 200 })
    const { clients, settings, disks } = await read(
      'brokers/2',
      BrokerDetails,
      each => each.settings?.[0]?.source === 'this broker'
    )
    t.ok(clients?.some(each => each.clientId === 'shop'))
    shows(t, settings?.[0], { name: 'log.retention.ms', value: '172800000', unit: 'milliseconds' })
    shows(t, disks, [{ state: 'online', replicas: 0 }])
    shows(t, await ask('GET /api/brokers/9'), { status: 404, data: { error: /there are 1, 2, 3/ } })
  })

  await t.test('a throttled balance shows its moves, and can be stopped', async t => {
    const { id } = (await ask('POST /api/moves/preview', { throttle: '1KB' })).data
    shows(t, await ask('POST /api/moves', { preview: id }), { status: 200, data: { state: 'running', moves: 2 } })
    const { moves } = await read('moves', Moves, each => each.moves.length > 0 || each.run?.state !== 'running')
    shows(t, moves[0], { topic: 'orders', from: [1], directory: null })
    await t.test('the page shows them', { skip: WITHOUT_CHROMIUM }, async t => {
      const page = await openPage(t, `${address}/#/cluster/moves`)
      await hasAccessibleDialog(t, page, 'Stop')
      await isAccessible(t, page, 'moves in progress')
    })
    await ask('DELETE /api/moves')
    await read('moves', Moves, each => !each.isRunning && each.moves.length === 0)
    shows(t, await ask('POST /api/moves', { preview: id }), { status: 409 }, 'a preview is used once')
  })

  await t.test('a drain does what its preview has shown, or nothing', async t => {
    const preview = async (): Promise<MovePreview> =>
      (await ask('POST /api/moves/preview', { drain: [1], throttle: 'off' })).data
    const stale = await preview()
    await create('late', [1])
    shows(t, await ask('POST /api/moves', { preview: stale.id }), { status: 409, data: { error: /late:0/ } })
    const shown = await preview()
    t.ok(Value.Check(MovePreview, shown))
    shows(t, await ask('POST /api/moves', { preview: shown.id }), { status: 200 })
    const { run } = await read('moves', Moves, each => each.run?.state !== 'running')
    shows(t, run, { state: 'done', drain: [1], finishedMoves: shown.total })
    for (const { topic, partition, to } of shown.moves) {
      await read(`topics/${topic}`, Topic, each => `${each.partitions[partition]?.replicas}` === `${to}`)
    }
  })

  await t.test('the page takes a broker into use again, and balances', { skip: WITHOUT_CHROMIUM }, async t => {
    const page = await openPage(t, `${address}/#/cluster/brokers/1/settings`)
    await page.getByRole('button', { name: 'Change cordoned.log.dirs' }).click()
    await page.getByLabel('Use the default').check()
    await page.getByRole('button', { name: 'Save' }).click()
    await read('brokers/1', BrokerDetails, each => each.disks?.[0]?.state === 'online')
    await page.goto(`${address}/#/cluster`)
    await page.getByRole('button', { name: 'Balance' }).click()
    const begin = page.getByRole('button', { name: /^Begin \d+ move/ })
    await begin.waitFor({ timeout: 60_000 })
    await isAccessible(t, page, 'the plan of a balance')
    await begin.click()
    await t.resolves(page.getByText('The balance is done').waitFor({ timeout: 60_000 }))
  })

  await t.test('a console that nobody has opened has the earlier traffic', async t => {
    const history = () => remote.to(1, describeCluster, { includeTrafficHistory: true })
    await eventually(history, each => (each.trafficHistory[0]?.intervals[0]?.ageMs ?? 0) > 10_000)
    const other = `http://localhost:${cluster.layout[1]?.consolePort}`
    const { traffic } = await eventually(
      async (): Promise<Overview> => JSON.parse((await send(other, {}, 'GET /api/overview')).text),
      each => each.traffic.bytesIn.some(rate => (rate ?? 0) > 0)
    )
    t.ok(Value.Check(Overview.properties.traffic, traffic))
  })

  await t.test('dead nodes are shown as such, without figures', async t => {
    await cluster.process(3).kill()
    const dead = await read('brokers/3', BrokerDetails, each => each.state === 'down')
    shows(t, dead, { disks: null, settings: null, clients: null, certificates: null, uptimeMs: null })
    const { nodes } = await read('quorum', Quorum, each => each.nodes.filter(node => node.isFetching).length === 2)
    t.strictSame(
      nodes.filter(each => !each.isFetching).map(each => each.id),
      [3]
    )
    await cluster.process(2).kill()
    await read('topics', TopicList, each => !each.hasController)
    await eventually(
      () => ask('GET /api/quorum'),
      ({ status, data }) => status === 503 && /no leader/.test(data.error)
    )
    await read(
      'brokers',
      BrokerList,
      ({ brokers }) => `${brokers.map(each => `${each.state} ${each.leaders}`)}` === 'running null,down null,down null'
    )
  })
})
