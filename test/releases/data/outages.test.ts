// Clusters that a release has brought through a full outage, or through the loss of their majority, become whole again.

import { readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { shows } from '../../harness/shows.ts'
import { type Broker, clusterIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { eventuallyEquals, eventuallyMatches, retry } from '../retries.ts'
import { SMALL } from '../settings.ts'
import { jsonLines } from '../shell.ts'
import { producePayments } from '../write/payments.ts'
import { factsIn, testEach } from './archives.ts'
import { recoveredNodes, waitForThreeInSync } from './brokers.ts'
import { PAYMENTS, PAYMENTS_TWICE } from './contents.ts'
import { committedOffsets, consume, messageAt, produce, range, recordsAt } from './records.ts'

const RECOVERED = releasedFiles('recovered-quorum.tgz', '0.5.0')

async function stopAndCheckReplicas(t: Test, brokers: readonly Broker[], count: number): Promise<void> {
  await waitForThreeInSync(brokers[0]!, 'events')
  await Promise.all(brokers.map(each => each.disconnectClients()))
  await Promise.all(brokers.map(each => each.stop()))
  const expected = range(0, count).map(offset => messageAt(offset).value)
  for (const [index, broker] of brokers.entries()) {
    const dumped = await broker.ok(`dump data-${index + 1}/events-0`)
    t.strictSame(dumped.match(/record \d+ |unreplicated/g), expected)
  }
}

testEach(releasedFiles('skipped-epochs.tgz', '0.5.0'), 'the former leader follows', async (t, directory) => {
  const { formerLeader } = factsIn<{ formerLeader: number }>(directory)
  const brokers = await clusterIn(t, directory, SMALL)
  await eventuallyEquals(t, () => consume(brokers[formerLeader - 1]!, 'events'), recordsAt(range(0, 30)))
  await waitForThreeInSync(brokers[0], 'events')
  await produce(brokers[0], 'events', [30])
  await stopAndCheckReplicas(t, brokers, 31)
  const data = join(directory, `data-${formerLeader}`)
  const files = readdirSync(data, { recursive: true, encoding: 'utf8' })
  const others = files.filter(name => dirname(name) !== 'events-0' && name.endsWith('.log'))
  t.ok(
    others.some(name => readFileSync(join(data, name)).includes('unreplicated')),
    'the truncated record is kept'
  )
})

/** Node 1 is the only voter. Node 2 returns with other records from offset 20 on, and node 3 is new. */
async function checkRecovered(t: Test, directory: string, count: number): Promise<void> {
  const nodes = await recoveredNodes(t, directory)
  const first = await nodes.start(1)
  await eventuallyEquals(t, () => consume(first, 'events'), recordsAt(range(0, count)))
  await eventuallyEquals(t, () => consume(first, 'payments'), recordsAt(PAYMENTS))
  t.strictSame(await committedOffsets(first, 'billing', 'events'), [11])
  await produce(first, 'events', range(count, 35))
  await producePayments(first, 7)
  const others = await Promise.all([2, 3].map(nodes.start))
  for (const id of [2, 3]) await retry(() => first.ok(`quorum add ${id}`))
  await eventuallyMatches(t, () => first.ok('config get topic:events min.insync.replicas'), /\s2\s/)
  t.strictSame(await consume(first, 'payments'), recordsAt(PAYMENTS_TWICE))
  await stopAndCheckReplicas(t, [first, ...others], 35)
}

testEach(RECOVERED, 'the survivor has run alone', (t, directory) => checkRecovered(t, directory, 30))

testEach(RECOVERED, 'the survivor has not started yet', async (t, directory) => {
  rmSync(join(directory, 'data-1'), { recursive: true })
  renameSync(join(directory, 'pending'), join(directory, 'data-1'))
  await checkRecovered(t, directory, 20)
})

for (const stage of ['late', 'returned']) {
  const name = `the ${stage} leader has quarantined its record as uncommitted`
  testEach(releasedFiles('uncommitted.tgz', '0.6.0'), name, async (t, directory) => {
    const { formerLeader } = factsIn<{ formerLeader: number }>(directory)
    const [broker] = await clusterIn(t, join(directory, stage), SMALL)
    await waitForThreeInSync(broker, 'events')
    t.strictSame(await consume(broker, 'events'), recordsAt(range(0, 30)))
    const list = () => broker.json<unknown[]>('quarantine list events')
    const quarantined = await retry(list, found => found.length > 0)
    shows(t, quarantined, [{ broker: formerLeader, kind: 'uncommitted', topic: 'events', partition: 0 }])
    shows(t, jsonLines(await broker.ok('quarantine export events')), [{ offset: 21, value: 'unreplicated' }])
    await broker.ok('quarantine remove --kind uncommitted')
    t.strictSame(await list(), [])
    await produce(broker, 'events', [30])
  })
}
