// A seek, a redrive, a dismissal and a replay do what their preview has shown, once, over HTTP and as commands.
import { test } from 'tap'
import type { RecordView } from '../../../clients/console/contract/contract.ts'
import { redrive } from '../../../clients/operations/redrive.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { run } from '../commands/command-process.ts'
import { openPage, WITHOUT_CHROMIUM } from './chromium.ts'
import { Workbench } from './workbench.ts'

const conflict = (error: RegExp) => ({ status: 409, data: { code: 'ERR_CONFLICT', error } })

/** Makes a dry run, and returns the function that confirms it. */
async function previewed(bench: Workbench, line: string, body: object, address?: string) {
  const { preview } = (await bench.ask(line, { ...body, dryRun: true }, address)).data
  return (more = {}) => bench.ask(line, { ...body, preview, ...more }, address)
}

test('previews on one broker', async t => {
  const bench = await Workbench.onOneBroker(t)

  await t.test('a seek goes to the previewed offsets, once, and only for the previewed request', async t => {
    await bench.topic('a', 10)
    await bench.commit('a', 2)
    const confirm = await previewed(bench, 'POST groups/a/seek', { to: 'end' })
    await bench.write('a', 5)
    shows(t, await confirm({ to: 'start' }), conflict(/another request/))
    shows(t, await confirm(), { data: { partitions: [{ from: 2, to: 10, skipped: 8 }] } })
    shows(t, await confirm(), conflict(/used/))
    const back = await previewed(bench, 'POST groups/a/seek', { by: '-1' })
    await bench.commit('a', 12)
    shows(t, await back(), conflict(/another offset in a:0/))
    t.strictSame(await bench.committed('a'), [12])
  })

  await t.test('a seek covers partitions without a commit, or names them', async t => {
    await bench.topic('b', 10, 3)
    await bench.commit('b', 2)
    await bench.write('b', 40, 1)
    for (const choice of [[], ['--topic', 'b']]) {
      const shift = await run(bench, ['group', 'seek', 'b', '--by', '+1', ...choice])
      shows(t, shift, { code: 1, err: /no committed offset to move in b:1;/ })
    }
    shows(t, await run(bench, ['group', 'seek', 'b', '--to', 'end']), { out: /1 +- +40 +40 skipped/ })
    t.strictSame(await bench.committed('b'), [10, 40, 0])
  })

  await t.test('a running group may commit meanwhile, and is rewound only once', async t => {
    await bench.topic('c', 20)
    const member = await GroupMember.open(bench.remote, 'c', ['c'])
    const reach = async (offset: number): Promise<void> => {
      await member.join()
      member.position({ topic: 'c', partition: 0, offset })
      await member.commit()
    }
    await member.join()
    const toStart = await previewed(bench, 'POST groups/c/seek', { to: 'start' })
    await reach(20)
    shows(t, await toStart(), { data: { partitions: [{ from: 20, to: 0 }] } }, 'the first commit has come meanwhile')
    await reach(5)
    const skip = await previewed(bench, 'POST groups/c/seek', { to: '10' })
    await reach(12)
    shows(t, await skip(), { data: { partitions: [{ to: 12, skipped: 0 }] } })
    await reach(12)
    const first = await previewed(bench, 'POST groups/c/seek', { to: '3' })
    const second = await previewed(bench, 'POST groups/c/seek', { to: '3' })
    await reach(14)
    shows(t, await first(), { data: { partitions: [{ from: 14, to: 3 }] } })
    await reach(12)
    shows(t, await second(), conflict(/another seek of group c/))
    await member.leave()
  })

  await t.test('later dead letters are left, and a changed list is refused', async t => {
    await bench.queue('d', 5)
    const all = await previewed(bench, 'POST groups/d/redrive', {})
    await bench.fail('d', 5, 9)
    shows(t, await all(), { data: { sent: 5, remaining: 4 } })
    const one = await previewed(bench, 'POST groups/d/redrive', { ids: ['0@5'] })
    const another = await previewed(bench, 'POST groups/d/redrive', { ids: ['0@6'] })
    const rest = await previewed(bench, 'POST groups/d/dismiss', {})
    await bench.do('POST groups/d/dismiss', { ids: ['0@5'] })
    for (const confirm of [one, rest]) shows(t, await confirm(), conflict(/list of dead letters has changed/))
    shows(t, await another(), { data: { sent: 1 } })
    t.strictSame([await bench.pending('d'), await bench.end('d')], [2, 106])
  })

  await t.test('a confirmation does not accept a risk that its preview has not shown', async t => {
    await bench.queue('e', 1)
    const confirm = await previewed(bench, 'POST groups/e/redrive', {})
    await run(bench, ['group', 'seek', 'audit', '--create', '--topic', 'e', '--to', 'start'])
    shows(t, await confirm({ confirm: true }), conflict(/Other groups read e/))
    const atPrompt = async (): Promise<void> => await bench.do('POST groups/e/redrive', { confirm: true })
    await t.rejects(redrive(bench.remote, 'e', { confirm: atPrompt }), { code: 'ERR_CONFLICT' })
    t.equal(await bench.end('e'), 101)
  })

  await t.test('a replay copies the previewed range, unless it has lost records', async t => {
    await bench.topic('f', 10)
    const request = { topic: 'f', into: 'f2', from: 'start', create: true }
    const confirm = await previewed(bench, 'POST replays', request)
    await bench.write('f', 5)
    const { id } = (await confirm()).data
    await until(async () => (await bench.do(`GET replays/${id}`)).state === 'done')
    t.equal(await bench.end('f2'), 10)
    const again = await previewed(bench, 'POST replays', request)
    const topics = [{ name: 'f', partitions: [{ partitionIndex: 0, offset: 1 }] }]
    await bench.remote.any(deleteRecords, { topics, timeoutMs: 10_000 })
    shows(t, await again(), conflict(/records of f:0 have been deleted/))
    shows(t, await bench.do('POST replays', { ...request, filters: ['value="record 9"'], dryRun: true }), {
      records: 1
    })
  })

  await t.test('equal writes with one id take effect once, unless the first has failed', async t => {
    const write = (value: string) => bench.ask('POST topics/g/records', { value, partition: 1, writeId: 'one' })
    await bench.topic('g')
    t.not((await write('a')).status, 200)
    await bench.do('PATCH topics/g', { partitions: 2 })
    await until(async () => (await bench.do('GET topics/g')).partitions.length === 2)
    shows(t, await Promise.all(['a', 'a', 'b'].map(write)), [{ status: 200 }, { status: 200 }, { status: 200 }])
    t.equal((await bench.do('GET topics/g/records')).records.length, 2)
  })

  await t.test('writes share a producer id, also after a refusal and in a topic that is created again', async t => {
    const write = async (value: string) => (await bench.ask('POST topics/h/records', { value })).status
    const values = async () =>
      (await bench.do('GET topics/h/records?from=start')).records.map((each: RecordView) => each.value?.text)
    await bench.topic('h')
    for (const value of 'abc') await write(value)
    const { topics } = await bench.remote.any(describeProducers, { topics: [{ name: 'h', partitionIndexes: [0] }] })
    shows(t, topics[0]?.partitions[0]?.activeProducers, [{ lastSequence: 2 }])
    t.strictSame(await Promise.all(['x'.repeat(2_000_000), 'd', 'd'].map(write)), [422, 200, 200])
    await write('e')
    t.strictSame(await values(), [...'abcdde'])
    await bench.do('DELETE topics/h')
    await bench.topic('h')
    for (const value of 'fg') await write(value)
    t.strictSame(await values(), ['f', 'g'])
  })
})

test('previews on three brokers', longOnly, async t => {
  const { bench, cluster, addresses } = await Workbench.onThreeBrokers(t)
  const { remote } = bench
  /** Previews at each broker's console, and confirms at all of them together. */
  const together = async (line: string, body: object) => {
    const confirms = await Promise.all(addresses.map(each => previewed(bench, line, body, each)))
    return (await Promise.all(confirms.map(confirm => confirm()))).map(each => each.status).sort()
  }

  await t.test('an action that is confirmed at three consoles takes effect once', async t => {
    await bench.queue('a', 20)
    t.strictSame(await together('POST groups/a/redrive', {}), [200, 409, 409])
    t.equal(await bench.end('a'), 120)
    await bench.topic('b', 50)
    await bench.commit('b', 50)
    t.strictSame(await together('POST groups/b/seek', { by: '-10' }), [200, 409, 409])
    t.strictSame(await bench.committed('b'), [40])
    t.strictSame(await together('POST replays', { topic: 'b', into: 'b', from: 'start' }), [200, 409, 409])
    await until(async () => (await bench.end('b')) === 100)
  })

  await t.test('commands that run together send each dead letter once', async t => {
    await bench.queue('c', 90)
    await Promise.all([1, 2, 3].map(() => run(cluster, ['group', 'redrive', 'c'])))
    t.equal(await bench.end('c'), 190)
  })

  await t.test('actions go on, once, when the broker of the claims stops responding', async t => {
    await bench.queue('e', 20)
    cluster.process(1).pause()
    await Promise.all([1, 2].map(() => run(cluster, ['group', 'redrive', 'e'])))
    const { out } = await run(cluster, ['consume', 'e', '--from', '100', '--exit', '--format', '%v'])
    t.equal(out.match(/record/g)?.length, 20)
    cluster.process(1).resume()
    // The next scene needs broker 1, which reports the end 100 until it has learnt what it has missed.
    await until(async () => (await bench.end('e')) === 120)
    // A topic cannot be created on it while it is fenced.
    for (const id of [2, 3]) await until(async () => (await remote.to(id, describeCluster, {})).brokers.length === 3)
  })

  await t.test('a seek names a partition without a leader, and changes nothing', async t => {
    const assignments = [2, 3, 1].map((id, partitionIndex) => ({ partitionIndex, brokerIds: [id] }))
    const topics = [{ name: 'd', numPartitions: -1, replicationFactor: -1, assignments }]
    shows(t, await remote.any(createTopics, { topics, timeoutMs: 30_000 }), { topics: [{ errorCode: 0 }] })
    await until(() => topicsOf(remote, ['d']).catch(() => null))
    for (const partition of [0, 1, 2]) await bench.write('d', 10, partition)
    await bench.commit('d', 10, 10, 10)
    const earlier = await previewed(bench, 'POST groups/d/seek', { to: 'start' }, addresses[1])
    await cluster.process(1).kill()
    for (const address of addresses.slice(1))
      await until(async () => (await bench.ask('GET topics/d', undefined, address)).data.partitions?.[2]?.leader === -1)
    const error = /without a leader: d:2/
    shows(t, await earlier(), { status: 422, data: { error } })
    shows(t, await run(cluster, ['group', 'seek', 'd', '--to', 'start']), { code: 1, err: error })
    await t.test('on the page', { skip: WITHOUT_CHROMIUM }, async t => {
      const page = await openPage(t, `${addresses[1]}/#/groups/d`)
      await page.getByRole('button', { name: 'Reset offsets' }).click()
      await page.getByLabel('Continue at').selectOption('start')
      await page.getByRole('button', { name: 'Preview' }).click()
      t.match(await page.getByRole('dialog').getByRole('alert').textContent(), error)
    })
    t.strictSame(await bench.committed('d'), [10, 10, 10])
  })
})
