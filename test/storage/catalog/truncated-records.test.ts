// Records that a truncation quarantines: where they go, that no byte is missing, and how much disk they may take.
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'tap'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import { removeEntry } from '../../../storage/catalog/quarantine.ts'
import { shows } from '../../harness/shows.ts'
import { config } from '../log/fixture.ts'
import { append, Life, orders, topicId } from './fixture.ts'

/** The segment files of a directory, joined. */
function bytesIn(directory: string): Buffer {
  const names = readdirSync(directory).filter(name => /^\d{20}\.log$/.test(name))
  return Buffer.concat(names.sort().map(name => readFileSync(join(directory, name))))
}

const truncationsIn = (life: Life): string[] =>
  readdirSync(life.directory)
    .filter(name => name.endsWith('-stray'))
    .sort()

/** Six batches of one record, two in each segment. */
async function filled(catalog: Catalog, partition = 0) {
  const log = await catalog.getOrCreate(orders(partition), topicId(1), { ...config, segmentBytes: 2500 })
  for (let offset = 0; offset < 6; offset++) await append(log, 1, 1000)
  return log
}

test('the cut bytes and the remaining ones make up the old log', async t => {
  const cases = [
    { to: 5, logStart: 0 },
    { to: 3, logStart: 0 },
    { to: 2, logStart: 0 },
    { to: 0, logStart: 0 },
    { to: 0, logStart: 1 }
  ]
  const life = new Life()
  const catalog = await life.begin()
  for (const [partition, { to, logStart }] of cases.entries()) {
    const log = await filled(catalog, partition)
    const before = bytesIn(log.directory)
    log.advanceLogStartOffset(logStart)
    t.equal(await log.truncateTo(to, true), to)
    const directory = join(life.directory, `orders-${partition}.cut00000${partition + 1}-stray`)
    t.ok(Buffer.concat([bytesIn(log.directory), bytesIn(directory)]).equals(before), `cut at ${to}`)
    const data = { directory, upto: 6, bytes: bytesIn(directory).length }
    shows(t, life.events.at(-1), { level: 'warn', event: 'cut-records-kept', data })
  }
  await (await filled(catalog, 9)).truncateTo(1)
  t.equal(truncationsIn(life).length, cases.length, 'an ordinary truncation keeps nothing')
  await catalog.close({ brokerEpoch: 1 })
})

test('a log that begins anew from the store keeps the segments that differ from it', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const source = await catalog.getOrCreate(orders(9), topicId(1), config)
  const end = (epochs: [number, number][]) => ({
    startOffset: 0,
    endOffset: 9,
    epochs: epochs.map(([epoch, startOffset]) => ({ epoch, startOffset })),
    producers: source.state.producers.takeSnapshot()
  })
  await (await filled(catalog, 0)).beginAt(
    end([
      [0, 0],
      [1, 6]
    ])
  )
  t.strictSame(truncationsIn(life), [])
  await (await filled(catalog, 1)).beginAt(
    end([
      [0, 0],
      [1, 5]
    ])
  )
  t.strictSame(readdirSync(join(life.directory, truncationsIn(life)[0] ?? '')), ['00000000000000000004.log'])
  await catalog.close({ brokerEpoch: 1 })
})

test('the oldest cuts are deleted beyond a tenth of the disk, also after a restart, and the newest stays', async t => {
  const life = new Life()
  let totalBytes = 150_000
  life.files.diskUsage = async () => ({ totalBytes, freeBytes: totalBytes })
  let catalog = await life.begin()
  for (const partition of [0, 1]) await (await filled(catalog, partition)).truncateTo(0, true)
  await catalog.close({ brokerEpoch: 1 })
  catalog = await life.begin()
  await (await filled(catalog, 2)).truncateTo(0, true)
  t.strictSame(truncationsIn(life), ['orders-1.cut000002-stray', 'orders-2.cut000003-stray'])
  shows(t, life.events.at(-1), { event: 'cut-records-deleted' })
  totalBytes = 20_000
  await (await filled(catalog, 3)).truncateTo(0, true)
  const summary = await catalog.parts.truncatedRecords.summary()
  shows(t, summary, { count: 1, bytes: bytesIn(summary?.newest ?? '').length })
  t.strictSame(truncationsIn(life), [basename(summary?.newest ?? '')])
  rmSync(summary?.newest ?? '', { recursive: true })
  t.equal(catalog.parts.truncatedRecords.count(), summary?.count)
  t.equal(await catalog.parts.truncatedRecords.summary(), null)
  t.equal(catalog.parts.truncatedRecords.count(), 0)
  await catalog.close({ brokerEpoch: 1 })
})

test('without room for a copy the log is still cut, and the loss is logged', async t => {
  const life = new Life()
  const catalog = await life.begin()
  const log = await filled(catalog)
  life.files.fault = (operation, path) => (operation === 'writev' && path.includes('-stray') ? 'ENOSPC' : null)
  t.equal(await log.truncateTo(5, true), 5)
  shows(t, life.events.at(-1), { level: 'error', event: 'cut-records-not-kept' })
  t.notOk(log.isOffline || existsSync(join(life.directory, 'orders-0.cut000001-stray')))
  await catalog.close({ brokerEpoch: 1 })
})

test('uncommitted records are no possible loss, also after a restart, and displace no others', async t => {
  const life = new Life()
  life.files.diskUsage = async () => ({ totalBytes: 100_000, freeBytes: 100_000 })
  let catalog = await life.begin()
  for (const partition of [0, 1, 2]) await (await filled(catalog, partition)).truncateTo(0, true, partition > 0)
  t.strictSame(truncationsIn(life), ['orders-0.cut000001-stray', 'orders-2.cut000003-stray'])
  await catalog.close({ brokerEpoch: 1 })
  catalog = await life.begin()
  t.equal(catalog.parts.truncatedRecords.count(), 1)
  shows(t, await catalog.parts.truncatedRecords.summary(), { count: 1, newest: /orders-0/ })
  await removeEntry(catalog, 'orders-0.cut000001-stray')
  t.equal(catalog.parts.truncatedRecords.count(), 0)
  await catalog.close({ brokerEpoch: 1 })
})
