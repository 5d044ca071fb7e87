// The commands for single partitions, each in a process of its own: trim, move, elect, disk and dump, and the first
// and last offsets of a group.
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { partitionsIn } from '../../../clients/operations/partitions/choice.ts'
import { directoriesOf } from '../../../clients/operations/partitions/directories.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { alterSettings, ofTopic } from '../../../clients/operations/requests/configs.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { committedOffsets } from '../../../clients/operations/requests/groups.ts'
import { boundsOf } from '../../../clients/operations/requests/places.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { shareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { longOnly } from '../../form.ts'
import { startCluster } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { needsUnix } from '../../systems.ts'
import { brokerWith, run, start } from './command-process.ts'

const settings = { 'group.initial.rebalance.delay.ms': 0, 'offsets.topic.num.partitions': 1 }
const ORDERS = [0, 1].map(partition => ({ topic: 'orders', partition }))
const words = (line: string): string[] => line.split(' ')

/** Each record gets a batch of its own. */
async function fill(remote: Remote, partition: number, count: number, padding = 0): Promise<void> {
  const writer = await RecordWriter.open(remote, { compression: 'none' })
  for (let i = 0; i < count; i++) {
    await writer.write({ topic: 'orders', partition, key: null, value: Buffer.from(`${i}`.padEnd(padding)) })
    await writer.flush()
  }
}

test('topic trim deletes the records before a place, and nothing if one partition is refused', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 2, prices: 1 }, { settings })
  const moldau = (line: string) => run(broker, words(line))
  const starts = async (): Promise<number[]> => (await boundsOf(remote, ORDERS)).map(each => each.start)
  await fill(remote, 0, 6)
  await fill(remote, 1, 3)
  await alterSettings(remote, ofTopic('prices'), [{ name: 'cleanup.policy', value: 'compact' }], [])
  await moldau('group seek billing --create --topic orders --to 1')
  const [beyond, compacted, dry] = await Promise.all([
    moldau('topic trim orders --before 4'),
    moldau('topic trim orders prices --before end'),
    moldau('topic trim orders:0 --before 4 --dry-run')
  ])
  shows(t, beyond, { code: 1, err: /^moldau: partition orders:1 ends at offset 3; / })
  shows(t, compacted, { code: 1, err: /^moldau: topic prices is only compacted; / })
  shows(t, dry, { code: 0, err: 'group billing has not read 3 records of these\nnothing was changed\n' })
  t.strictSame(await starts(), [0, 0])
  shows(t, await moldau('topic trim orders --before -2'), { code: 0, out: /\ndeleted 5 records\n$/ })
  t.strictSame(await starts(), [4, 1])
})

test('a new group gets its first offsets only on request, and forgets a topic that no member reads', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 2, prices: 1 }, { settings })
  const moldau = (line: string) => run(broker, words(line))
  const committed = async (): Promise<string[]> =>
    (await committedOffsets(remote, 'reports')).map(each => `${each.topic}:${each.partition}@${each.offset}`).sort()
  await fill(remote, 0, 3)
  shows(t, await moldau('group seek reports --topic orders --to 2'), { code: 1, err: /no group 'reports' \(--create / })
  shows(t, await moldau('group seek reports --topic orders --topic prices --to 2 --create'), { code: 0 })
  t.strictSame(await committed(), ['orders:0@2', 'orders:1@0', 'prices:0@0'])
  const member = await GroupMember.open(remote, 'reports', ['orders'])
  await member.join()
  t.teardown(() => member.leave())
  const [read, absent] = await Promise.all([
    moldau('group delete-offsets reports orders'),
    moldau('group delete-offsets reports prices other')
  ])
  shows(t, read, { code: 1, err: /topic orders: its members are running; stop them first/ })
  shows(t, absent, { code: 1, err: /^moldau: group reports has no offset in other; / })
  shows(t, await moldau('group delete-offsets reports prices'), { out: /\ndeleted 1 offset of group reports\n$/ })
  t.strictSame(await committed(), ['orders:0@2', 'orders:1@0'])
})

test('a new queue gets its first offsets, and forgets a topic', longOnly, async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 }, { settings })
  const moldau = (line: string) => run(broker, words(line))
  const offsets = async (): Promise<number[]> => (await shareOffsets(remote, 'mail')).map(each => each.offset)
  await fill(remote, 0, 3)
  shows(t, await moldau('group seek mail --topic orders --to 2 --create --queue'), { code: 0 })
  t.strictSame(await offsets(), [2])
  shows(t, await moldau('group delete-offsets mail orders:0'), { err: /only be deleted for whole topics/ })
  shows(t, await moldau('group delete-offsets mail orders'), { code: 0 })
  t.strictSame(await offsets(), [])
})

test('dump prints records, decodes the metadata log, and reports damage with its position', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 })
  await fill(remote, 0, 3)
  const dump = async (...args: string[]) => {
    const { code, out, err } = await run(broker, ['dump', ...args])
    return { code, err, lines: out.split('\n').flatMap(line => (line === '' ? [] : JSON.parse(line))) }
  }
  const copy = join(temporaryDirectory(), 'orders-0')
  cpSync(join(broker.dataDirectory, 'orders-0'), copy, { recursive: true })
  const file = join(copy, `${'0'.repeat(20)}.log`)
  const [whole, batches, metadata, index] = await Promise.all([
    dump(copy),
    dump(file, '--batches'),
    dump(join(broker.dataDirectory, '__cluster_metadata-0')),
    dump(join(copy, 'partition.metadata'))
  ])
  shows(t, whole, { code: 0, lines: [0, 1, 2].map(offset => ({ topic: 'orders', offset, value: `${offset}` })) })
  shows(t, batches, { code: 0, lines: [0, 1, 2].map(each => ({ baseOffset: each, position: 69 * each, bytes: 69 })) })
  const topics = metadata.lines.filter(each => each.decoded.type === 'TopicRecord')
  shows(t, topics, [{ decoded: { record: { name: 'orders' } } }])
  shows(t, index, { err: /is not a segment; / })
  const bytes = readFileSync(file).subarray(0, 3 * 69)
  bytes[69 + 67]! ^= 1
  writeFileSync(file, Buffer.concat([bytes, bytes.subarray(0, 65)]))
  shows(t, await dump(file), {
    code: 1,
    lines: [{ offset: 0 }, { offset: 2 }],
    err: /position 69: skipped a batch of 69 bytes: the checksum is wrong\n.*position 207: the last 65 bytes/
  })
})

test('disk move empties a directory, and Ctrl-C cancels a move', {
  skip: longOnly.skip || needsUnix('signals').skip
}, async t => {
  const root = temporaryDirectory()
  const first = join(root, 'one')
  const second = join(root, 'two')
  const { broker, remote } = await brokerWith(t, { orders: 2 }, { settings: { 'log.dirs': `${first},${second}` } })
  const moldau = (...args: string[]) => run(broker, args)
  const stored = async (): Promise<string[][]> =>
    (await directoriesOf(remote, 1)).map(({ replicas }) =>
      replicas.map(each => `${each.partition}${each.isFuture ? ' copy' : ''}`)
    )
  await fill(remote, 0, 8, 500_000)
  await fill(remote, 1, 1)
  shows(t, await moldau('disk', 'move', '1', 'orders', '--to', '/nowhere'), { code: 1, err: /no log directory.*one/ })
  shows(t, await moldau('disk', 'move', '1', '--from', first, '--to', `${second}/`), { code: 0, out: /1 of 1 move\n$/ })
  t.strictSame(await stored(), [[], ['0', '1']])
  shows(t, await moldau('disk', 'list'), { code: 0, out: /one +online +0 .*\n.*two +online +2 / })
  const throttle = 'replica.alter.log.dirs.io.max.bytes.per.second=1KB'
  shows(t, await moldau('config', 'set', 'broker:1', throttle), { code: 0, err: '' })
  const { child, ended } = start(broker, ['disk', 'move', '1', 'orders:0', '--to', first])
  await eventually(stored, ([inFirst]) => inFirst?.length === 1)
  child.kill('SIGINT')
  shows(t, await ended, { code: 130, err: 'cancelled 1 unfinished move\n' })
  t.strictSame(await stored(), [[], ['0', '1']])
  t.equal((await broker.records('orders')).length, 9)
})

test('topic move and topic elect change replicas and leaders', longOnly, async t => {
  const cluster = await startCluster({
    topics: ['orders:1:3:delete:min.insync.replicas=1'],
    settings: { 'auto.leader.rebalance.enable': false }
  })
  // Node 1 is never stopped.
  const one = { bootstrap: cluster.node(1).bootstrap }
  const remote = await Remote.connect({ addresses: parseAddresses(one.bootstrap, 'test') })
  t.teardown(() => {
    remote.close()
    return cluster.stop()
  })
  const moldau = (line: string) => run(one, words(line))
  const state = async (): Promise<string> => {
    const { leader, replicas, isr } = (await partitionsIn(remote, [{ topic: 'orders', partitions: [0] }]))[0]!
    return `${leader} of ${replicas}, in sync ${isr.toSorted()}`
  }
  const reaches = (wanted: string): Promise<string> => eventually(state, found => found === wanted)
  await fill(remote, 0, 3)
  const [fewer, unknown, twice] = await Promise.all([
    moldau('topic move orders --to 3'),
    moldau('topic move orders --to 3,2,7 --measure 0s'),
    moldau('topic move orders --to 3,3,1')
  ])
  shows(t, fewer, { err: /orders:0 would keep only 1 replica; .* --fewer-replicas\n$/ })
  shows(t, unknown, { code: 1, err: 'moldau: the cluster has no broker 7; its brokers are 1, 2, 3\n' })
  shows(t, twice, { err: /names a broker twice/ })
  shows(t, await moldau('topic move orders:0 --to 3 --fewer-replicas --measure 0s'), { code: 0 })
  await reaches('3 of 3, in sync 3')
  shows(t, await moldau('topic move orders:0 --to 3,2 --measure 0s'), { code: 0, out: /\nfinished 1 move, copied / })
  await reaches('3 of 3,2, in sync 2,3')

  await cluster.kill(3)
  await reaches('2 of 3,2, in sync 2')
  shows(t, await moldau('topic elect orders'), { code: 1, err: 'moldau: orders:0: broker 3 is not in sync\n' })
  await cluster.restart(3)
  await reaches('2 of 3,2, in sync 2,3')
  shows(t, await moldau('topic elect orders'), { code: 0, out: 'elected 1 preferred leader: orders:0\n' })
  await reaches('3 of 3,2, in sync 2,3')

  // Broker 2 misses two records, and then it is the only replica that runs.
  await cluster.kill(2)
  await reaches('3 of 3,2, in sync 3')
  await fill(remote, 0, 2)
  await cluster.kill(3)
  await cluster.restart(2)
  await reaches('-1 of 3,2, in sync ')
  shows(t, await moldau('topic describe orders'), { out: /\npartition 0 has no leader; start broker 3\n$/ })
  shows(t, await moldau('topic elect --unclean'), { err: /--unclean can lose records; name the topics/ })
  shows(t, await moldau('topic elect orders --unclean'), { code: 0, out: 'elected 1 unclean leader: orders:0\n' })
  await reaches('2 of 3,2, in sync 2')
  shows(t, await boundsOf(remote, ORDERS.slice(0, 1)), [{ start: 0, end: 3 }])
})
