// Searches and live views of /api while a topic, its leaders or its storage change.
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { type Test, test } from 'tap'
import type { Topic } from '../../../clients/console/contract/contract.ts'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import { askAny } from '../../../clients/operations/mirror/requests.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { alterSettings, ofTopic } from '../../../clients/operations/requests/configs.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { addPartitions, createEach, deleteEach } from '../../../clients/operations/topics.ts'
import { DEFAULT_MIRROR_SETTINGS } from '../../../protocol/calls/mirror-description.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { leaderOf, over } from '../../cluster/local.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { brokerWith, run } from '../commands/command-process.ts'
import { has, QUICK, trim, until } from '../mirror/clusters.ts'
import { startConsole } from './console-process.ts'
import { numbers, pager, restOf, write } from './record-views.ts'
import { send } from './secured-console.ts'

const topicAt = async (address: string, topic: string) =>
  (await (await fetch(`${address}/api/topics/${topic}`)).json()) as Partial<Topic>

test('views of a topic that changes', longOnly, async t => {
  const broker = await startConsole(t, [
    ...Object.entries(QUICK).map(each => each.join('=')),
    `moldau.remote.store=file:${temporaryDirectory()}`,
    'remote.log.manager.task.interval.ms=100',
    'log.retention.check.interval.ms=100',
    'log.cleaner.backoff.ms=100',
    'log.initial.task.delay.ms=0',
    'moldau.remote.upload.max.age.ms=1'
  ])
  const { address, remote } = broker

  await t.test('a live view returns or counts each record', async t => {
    await createEach(remote, [{ name: 'counted', partitions: 3 }])
    const all = pager(address, 'counted/records/live')
    const filtered = pager(address, 'counted/records/live', { filter: 'value=*0' })
    const both = () => Promise.all([all(), filtered()])
    await both()
    await write(remote, 'counted', numbers(0, 3000))
    shows(t, await both(), [
      { values: numbers(2800, 3000), skipped: 2800 },
      { values: numbers(100, 300).map(each => `${each}0`), skipped: 100 }
    ])
    await write(remote, 'counted', numbers(3000, 3020))
    await trim(remote, 'counted', 3015)
    await addPartitions(remote, 'counted', 4)
    await write(remote, 'counted', numbers(3020, 3070), () => ({ partition: 3 }))
    const [page] = await both()
    t.strictSame([page.values.toSorted(), page.skipped], [numbers(3015, 3070), 15])
    shows(t, await all(), { values: [], skipped: 0 })
    shows(t, await pager(address, 'counted/records/live', { cursor: 'x' })(), { warnings: [/cursor is not valid/] })
  })

  await t.test('in the filter of a live view, now is the time at which the view began', async t => {
    await createEach(remote, [{ name: 'recent', partitions: 1 }])
    const live = pager(address, 'recent/records/live', { filter: 'timestamp>=now' })
    await live()
    const timestamp = Date.now()
    await write(remote, 'recent', ['new', 'late'], index => ({ timestamp: timestamp - index * 60_000 }))
    shows(t, await live(), { values: ['new'], skipped: 0 })
  })

  await t.test('pages from an offset or a time have each committed record once, whatever its timestamp', async t => {
    await createEach(remote, [{ name: 'mixed', partitions: 3 }])
    const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ transactionalId: 'mixed', createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    t.teardown(() => producer.disconnect())
    const startMs = Date.now() - 3_600_000
    const committed: string[] = []
    for (let round = 0; round < 6; round++) {
      const values = numbers(round * 60, round * 60 + 60)
      const transaction = await producer.transaction()
      const messages = values.map(value => ({
        value,
        partition: Number(value) % 3,
        timestamp: String(startMs + ((Number(value) * 77) % 360) * 1000)
      }))
      await transaction.send({ topic: 'mixed', messages })
      await (round % 3 === 1 ? transaction.abort() : transaction.commit())
      if (round % 3 !== 1) committed.push(...values)
    }
    await eventually(
      () => pager(address, 'mixed/records', { limit: '500' })(),
      each => each.values.length === committed.length
    )
    await trim(remote, 'mixed', 5)
    const kept = committed.filter(each => Number(each) % 3 !== 0 || Number(each) >= 15)
    for (const place of ['30', '70', new Date(startMs + 200_000).toISOString()]) {
      for (const [filter, expected] of [
        ['value=*', kept],
        ['value=*1*', kept.filter(each => each.includes('1'))]
      ] as const) {
        const query = { filter, limit: '17', exact: 'true' }
        const onward = await restOf(pager(address, 'mixed/records', { ...query, from: place }))
        const older = await restOf(pager(address, 'mixed/records', { ...query, order: 'newest', to: place }))
        t.strictSame([...older, ...onward].sort(), expected.toSorted(), `${filter} around ${place}`)
      }
    }
  })

  /** Pages of each size lead from each offset back to the start. A record's value is its offset. */
  const pagesBack = async (t: Test, topic: string, kept: readonly string[], places: readonly number[]) => {
    for (const limit of [1, 2, 50]) {
      for (const to of places) {
        const expected = kept.filter(each => Number(each) < to).reverse()
        const next = pager(address, `${topic}/records`, { order: 'newest', to: `${to}`, limit: `${limit}` })
        t.strictSame(await restOf(next), expected, `${limit} at a time before ${to}`)
      }
      t.strictSame(await restOf(pager(address, `${topic}/records`, { limit: `${limit}` })), kept.toReversed())
    }
  }

  await t.test('pages lead backwards over compacted gaps', async t => {
    await createEach(remote, [{ name: 'gaps', partitions: 1 }])
    const kept = ['40', '41', '700', '2999', '3000']
    const startMs = Date.now() - 3_600_000
    const keyOf = (index: number) => Buffer.from(kept.includes(`${index}`) ? `${index}` : '2999')
    await alterSettings(remote, ofTopic('gaps'), [{ name: 'segment.ms', value: '60000' }], [])
    await write(remote, 'gaps', numbers(0, 3000), index => ({ key: keyOf(index), timestamp: startMs }))
    // A record that is later than segment.ms closes the segment, which can then be compacted.
    await write(remote, 'gaps', ['3000'], () => ({ key: keyOf(3000) }))
    await alterSettings(remote, ofTopic('gaps'), [{ name: 'cleanup.policy', value: 'compact' }], [])
    await eventually(
      () => pager(address, 'gaps/records', { from: 'start' })(),
      each => each.values.length === kept.length
    )
    await pagesBack(t, 'gaps', kept, [20, 40, 41, 42, 500, 700, 701, 2999, 3000])
  })

  await t.test('pages lead backwards over transaction markers and aborted records', async t => {
    await createEach(remote, [{ name: 'markers', partitions: 1 }])
    const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ transactionalId: 'markers', createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    t.teardown(() => producer.disconnect())
    const kept: string[] = []
    let end = 0
    // A negative number of records is aborted. The markers are at 30, 32, 35, 336, 338 and 379.
    for (const records of [-30, 1, 2, -300, 1, -40]) {
      const values = numbers(end, end + Math.abs(records))
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'markers', messages: values.map(value => ({ value })) })
      await (records < 0 ? transaction.abort() : transaction.commit())
      if (records > 0) kept.push(...values)
      end += values.length + 1
    }
    await eventually(
      () => pager(address, 'markers/records')(),
      each => each.searched === end
    )
    await pagesBack(t, 'markers', kept, [30, 31, 32, 33, 35, 36, 200, 336, 337, 338, 339, 379, 380])
  })

  await t.test('a search names deleted records, and does not continue in another topic of its name', async t => {
    await createEach(remote, [{ name: 'shrinks', partitions: 1 }])
    await write(remote, 'shrinks', numbers(0, 100))
    const next = pager(address, 'shrinks/records', { from: 'start', limit: '10' })
    await next()
    await trim(remote, 'shrinks', 20)
    shows(t, await next(), { values: numbers(20, 30), warnings: [/deleted: offsets 10 to 19 of shrinks:0/] })
    await deleteEach(remote, ['shrinks'])
    await createEach(remote, [{ name: 'shrinks', partitions: 1 }])
    await write(remote, 'shrinks', numbers(0, 30))
    await t.rejects(next(), /was deleted or replaced/)
  })

  await t.test('a query in the body only reads', async t => {
    const headers = { 'x-http-method-override': 'GET' }
    const ask = (body: unknown) => send(address, { headers }, 'POST /api/topics/shrinks/records', body)
    shows(t, JSON.parse((await ask('limit=1&from=7')).text), { records: [{ offset: 7 }], left: 22 })
    shows(t, await ask({ value: 'written' }), { status: 400, text: /JSON string/ })
    shows(t, await ask('x'.repeat(1_100_000)), { status: 413 })
  })

  await t.test('a mirrored topic is followed live, and searched', async t => {
    const source = await brokerWith(t, { copied: 1 })
    const settings = {
      ...DEFAULT_MIRROR_SETTINGS,
      from: [{ host: '127.0.0.1', port: source.broker.port }],
      topics: '*'
    }
    await write(source.remote, 'copied', numbers(0, 5))
    await askAny(remote, { action: 'create', name: 'old', settings, properties: {}, validateOnly: false })
    await until(remote, has(5))
    const live = pager(address, 'copied/records/live')
    shows(t, await live(), { values: numbers(0, 5) })
    await write(source.remote, 'copied', numbers(5, 120))
    await until(remote, has(120))
    shows(t, await live(), { values: numbers(5, 120), skipped: 0 })
    t.strictSame(
      await restOf(pager(address, 'copied/records', { order: 'newest', to: '70' })),
      numbers(0, 70).reverse()
    )
  })

  await t.test(
    'records that only the object store has are paged in both directions, and reach a live view',
    async t => {
      const settings = ['remote.storage.enable=true', 'local.retention.ms=1', 'segment.ms=100']
      t.equal(
        (await run(broker, ['topic', 'create', 'cold', '-p', '1', ...settings.flatMap(each => ['-s', each])])).err,
        ''
      )
      const live = pager(address, 'cold/records/live')
      await live()
      await write(remote, 'cold', numbers(0, 150))
      await eventually(
        () => topicAt(address, 'cold'),
        each => each.partitions?.[0]?.tiers?.localStart === 150
      )
      shows(t, await live(), { values: numbers(0, 150), skipped: 0 })
      t.strictSame(await restOf(pager(address, 'cold/records', { from: '70' })), numbers(70, 150))
      t.strictSame(
        await restOf(pager(address, 'cold/records', { order: 'newest', to: '70' })),
        numbers(0, 70).reverse()
      )
    }
  )
})

test('views while a leader changes or is missing', longOnly, async t => {
  const set = ['unclean.leader.election.interval.ms=500']
  const nodes = await layOutAnywhere({ directory: temporaryDirectory(), brokers: 3, withConsole: true, set })
  const { cluster } = over(t, nodes)
  await cluster.start()
  await cluster.whole()
  const address = `http://localhost:${nodes[0]?.consolePort}`
  const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, 'test') })
  t.teardown(() => remote.close())
  for (const [name, replicas] of Object.entries({ safe: [[2, 3, 1]], single: [[1], [2]], lossy: [[3, 2]] })) {
    const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const lossy = [
      { name: 'unclean.leader.election.enable', value: 'true' },
      { name: 'min.insync.replicas', value: '1' }
    ]
    await remote.any(createTopics, {
      topics: [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: name === 'lossy' ? lossy : [] }],
      timeoutMs: 30_000
    })
    await eventually(
      () => topicAt(address, name),
      each => each.partitions !== undefined
    )
  }
  await write(remote, 'single', ['old 0', 'old 1'], partition => ({ partition }))
  await write(remote, 'safe', numbers(0, 200))
  await write(remote, 'lossy', ['kept'])
  const search = pager(address, 'safe/records', { from: 'start' })
  const live = pager(address, 'safe/records/live')
  const first = await search()
  await live()
  await write(remote, 'safe', numbers(200, 220))

  await cluster.process(2).kill()
  // The next page is requested while the dead broker is still the leader.
  t.strictSame([...first.values, ...(await restOf(search))], numbers(0, 200))
  await write(remote, 'safe', numbers(220, 240))
  t.not(await leaderOf(cluster, 'safe', 0), 2)
  shows(t, await live(), { values: numbers(200, 240), skipped: 0 })

  await eventually(
    () => topicAt(address, 'single'),
    each => each.partitions?.[1]?.leader === -1
  )
  const lacking = { values: ['old 0'], warnings: ['the partitions without a leader are left out: 1'] }
  shows(t, await pager(address, 'single/records')(), lacking)
  const partial = pager(address, 'single/records/live')
  shows(t, await partial(), lacking)

  await write(remote, 'lossy', ['lost', 'lost too'])
  const paused = pager(address, 'lossy/records/live')
  shows(t, await paused(), { values: ['kept', 'lost', 'lost too'] })
  await cluster.process(3).kill()
  await cluster.process(2).start()
  await eventually(
    () => leaderOf(cluster, 'lossy', 0),
    each => each === 2
  )
  await cluster.process(3).start()
  await cluster.whole()
  await write(remote, 'lossy', numbers(1, 5))
  shows(
    t,
    await paused(),
    { values: numbers(1, 5), truncated: [{ partition: 0, offset: 1 }] },
    'the log has grown again'
  )

  await write(remote, 'single', ['new'], () => ({ partition: 1 }))
  shows(t, await eventually(partial, each => each.warnings === undefined), { values: ['new'], skipped: 0 })
})
