// After a crash, a log that ends exactly as its synced end was recorded needs no sync. Any other log does.
import { statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import { config } from '../log/fixture.ts'
import { append, Life, orders, settle, topicId } from './fixture.ts'

const open = (catalog: Catalog) => catalog.getOrCreate(orders(0), topicId(1), config)
const recordEnds = ({ parts }: Catalog) => parts.checkpoints.writeSyncedEnds(parts.logs)

/** A log whose five records are recorded as synced. */
async function recordedLog() {
  const life = new Life()
  const catalog = await life.begin()
  const log = await open(catalog)
  await append(log, 5)
  await recordEnds(catalog)
  return { life, catalog, log }
}

async function restart(life: Life, killed: Catalog) {
  await life.kill(killed)
  const catalog = await life.begin()
  const from = life.files.log.length
  const log = await open(catalog)
  const syncs = async (): Promise<string[]> => {
    await settle(life)
    const ofLog = life.files.log.slice(from).filter(({ path }) => path.startsWith(join(life.directory, 'orders-0')))
    return ofLog.map(each => each.operation).filter(each => each === 'fdatasync' || each === 'syncDirectory')
  }
  return { catalog, log, syncs }
}

test('a log that ends as recorded counts as synced at once, and syncs its directory with the next batch', async t => {
  const { life, catalog } = await recordedLog()
  const { log, syncs } = await restart(life, catalog)
  t.equal(log.syncedEndOffset, 5)
  t.strictSame(await syncs(), [])
  await append(log)
  t.strictSame(await syncs(), ['fdatasync', 'syncDirectory'])
})

test('a log with records beyond its recorded synced end is synced', async t => {
  const { life, catalog, log } = await recordedLog()
  await append(log)
  const { syncs } = await restart(life, catalog)
  t.strictSame(await syncs(), ['fdatasync', 'syncDirectory'])
})

test('a truncation that a crash has interrupted is synced, even if the ends were recorded during it', async t => {
  const { life, catalog, log } = await recordedLog()
  const { active } = log.state.segments
  const { size } = statSync(active.file.path)
  await append(log)
  await log.state.options.beforeTruncation?.(5)
  active.truncate(5, size)
  truncateSync(active.file.path, size)
  await recordEnds(catalog)
  const second = await restart(life, catalog)
  // The entries are collected before the sync of the recovered log can return.
  await recordEnds(second.catalog)
  t.strictSame(await second.syncs(), ['fdatasync', 'syncDirectory'])
  const third = await restart(life, second.catalog)
  t.strictSame(await third.syncs(), ['fdatasync', 'syncDirectory'])
})
