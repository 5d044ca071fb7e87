// A lost first segment is refused where other replicas may have it. Segments that were deleted on purpose are not missed.
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { FIRST_SEGMENTS } from '../../../storage/catalog/directory/checkpoints.ts'
import { beginUse } from '../../../storage/catalog/directory/in-use.ts'
import { IN_USE_DIRECTORY } from '../../../storage/journal/journal-directory.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { EPOCHS_FILE, fileName } from '../../../storage/log/segments/file-names.ts'
import { sampleConfig } from '../sample-config.ts'
import { append, Life, orders, settle, topicId } from './fixture.ts'

const CONFIG = sampleConfig({ segmentBytes: 100, fileDeleteDelayMs: 10 })

/** Three segments of one record. */
async function recorded() {
  const life = new Life()
  const catalog = await life.begin()
  const log = await catalog.getOrCreate(orders(0), topicId(1), CONFIG)
  for (let count = 0; count < 3; count++) await append(log)
  await checkpoint(log.state)
  await catalog.parts.checkpoints.writeAll(catalog.parts.logs)
  /** Starts and crashes. Returns the log start offset, or why the log was refused. */
  const restart = async (isOnlyReplica = false): Promise<number | string> => {
    const next = await life.begin()
    try {
      return (await next.getOrCreate(orders(0), topicId(1), CONFIG, isOnlyReplica)).logStartOffset
    } catch (error) {
      return String(error)
    } finally {
      await life.kill(next)
    }
  }
  const retain = async (): Promise<void> => {
    log.advanceLogStartOffset(1)
    log.deleteOldSegments(3, 0)
    await settle(life)
  }
  const first = join(log.directory, fileName(0, 'log'))
  return { life, catalog, log, restart, retain, first, file: join(life.directory, FIRST_SEGMENTS) }
}

test('a lost first segment is refused until the operator accepts the loss', async t => {
  const { catalog, restart, first, file } = await recorded()
  await catalog.close({ brokerEpoch: 1 })
  rmSync(first)
  for (let count = 0; count < 2; count++) t.match(await restart(), 'offsets 0 to 0 are missing')
  rmSync(file)
  t.equal(await restart(), 1)
})

test('the only replica goes on without its first segment', async t => {
  const { catalog, restart, first } = await recorded()
  await catalog.close({ brokerEpoch: 1 })
  rmSync(first)
  t.strictSame([await restart(true), await restart()], [1, 1])
})

for (const step of ['renamed', 'deleted', 'deleted on a full disk']) {
  test(`two crashes after a segment was ${step} are no loss`, async t => {
    const { life, catalog, restart, retain, first } = await recorded()
    await retain()
    if (step.includes('full')) life.files.fault = operation => (operation === 'writeFileAtomically' ? 'ENOSPC' : null)
    if (step !== 'renamed') await life.clock.advance(10)
    await settle(life)
    life.files.fault = null
    t.equal(existsSync(`${first}.deleted`), step === 'renamed')
    await life.kill(catalog)
    t.strictSame([await restart(), await restart()], [1, 1])
  })
}

test('a crash after a follower has begun again at the end of a remote log is no loss', async t => {
  const { life, catalog, log, restart } = await recorded()
  await log.truncateFullyAndStartAt(50)
  writeFileSync(join(log.directory, EPOCHS_FILE), '0\n1\n0 0\n')
  await life.kill(catalog)
  t.equal(await restart(), 50)
})

test('retention by Kafka is no loss', async t => {
  const { catalog, log, restart, first } = await recorded()
  await catalog.close({ brokerEpoch: 1 })
  rmSync(first)
  writeFileSync(join(log.directory, EPOCHS_FILE), '0\n1\n0 1\n')
  t.equal(await restart(), 1)
})

test('retention by an older release is no loss', async t => {
  const { catalog, restart, retain, first, file } = await recorded()
  const before = readFileSync(file)
  await retain()
  await catalog.close({ brokerEpoch: 1 })
  rmSync(`${first}.deleted`)
  writeFileSync(file, before)
  t.equal(await restart(), 1)
})

test('retention by an older release that has crashed before it recorded anything is no loss', async t => {
  const { life, catalog, restart, first } = await recorded()
  await catalog.close({ brokerEpoch: 1 })
  await beginUse(life.files, life.directory)
  rmSync(first)
  t.strictSame([await restart(), await restart()], [1, 1])
})

test('an interrupted start is not taken for the crash of an older release', async t => {
  const { life, catalog, restart, first } = await recorded()
  await catalog.close({ brokerEpoch: 1 })
  rmSync(first)
  life.files.fault = (_, file) => (file.endsWith(join(IN_USE_DIRECTORY, 'first-segments')) ? 'EIO' : null)
  await t.rejects(life.begin())
  life.files.fault = () => null
  t.match(await restart(), 'offsets 0 to 0 are missing')
})

test('retention frees space twice in a row on a full disk', async t => {
  const { life, catalog, log, restart, file } = await recorded()
  life.files.fault = operation => (operation === 'writeFileAtomically' ? 'ENOSPC' : null)
  for (const offset of [0, 1]) {
    log.advanceLogStartOffset(offset + 1)
    log.deleteOldSegments(3, 0)
    await settle(life)
    await life.clock.advance(10)
    await settle(life)
    const segment = join(log.directory, fileName(offset, 'log'))
    t.strictSame([segment, `${segment}.deleted`, file].filter(existsSync), [])
  }
  t.notOk(catalog.isOffline)
  life.files.fault = null
  await life.kill(catalog)
  t.equal(await restart(), 2)
})
