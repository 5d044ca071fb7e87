// What the journal's commits tell about the speed of a disk. The files are real, but the test decides how long a sync takes.
import fs from 'node:fs'
import path from 'node:path'
import { type Test, test } from 'tap'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { ReservingFiles } from '../../../storage/files/reserving-files.ts'
import { TOPIC_ID_BYTES } from '../../../storage/journal/format.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import { IN_USE_DIRECTORY } from '../../../storage/journal/journal-directory.ts'
import { temporaryDirectory } from '../../harness/directories.ts'

const SMALL = Buffer.alloc(1000)
const LARGE = Buffer.alloc(100_000)
const NAME = { partition: Buffer.from('orders-0'), topicId: Buffer.alloc(TOPIC_ID_BYTES) }
const PLACE = { segmentBase: 0, position: 0, previousSize: 0, previousCrc: 0 }
const UUID = 'AAAAAAAAAAAAAAAAAAAAAQ'

/** Time passes only in syncs, each of which takes `syncMs` while the event loop is idle. */
function controlTime(t: Test): { syncMs: number } {
  const disk = { syncMs: 0 }
  let nowMs = 0
  const { fdatasync, fdatasyncSync, write } = fs
  const pass = (): void => {
    nowMs += disk.syncMs
  }
  const end = (done: (error: null, written?: number) => void, written?: number): void => {
    pass()
    setImmediate(done, null, written)
  }
  Object.assign(fs, {
    fdatasyncSync: pass,
    fdatasync: (_fd: number, done: () => void) => end(done),
    write: (_fd: number, _bytes: Buffer, _from: number, length: number, _at: number, done: () => void) =>
      end(done, length)
  })
  Object.defineProperty(performance, 'now', { configurable: true, value: () => nowMs })
  Object.defineProperty(performance.nodeTiming, 'idleTime', { configurable: true, get: () => nowMs })
  t.teardown(() => Object.assign(fs, { fdatasync, fdatasyncSync, write }))
  return disk
}

async function journalOn(t: Test, files: NodeFiles): Promise<(batch: Buffer, count: number) => Promise<void>> {
  const journal = new Journal({
    files: new ReservingFiles(files),
    directory: temporaryDirectory({ [IN_USE_DIRECTORY]: {} }),
    directoryId: UUID,
    clock: { nowMs: () => 0, monotonicMs: () => 0, endOfTurn: setImmediate, after: () => ({ cancel() {} }) },
    random: { uuid: () => UUID },
    bytes: 1 << 28,
    diskSpace: { isLow: false, usage: null, note() {} },
    onFailed: error => t.error(error)
  })
  await journal.prepare()
  t.teardown(() => journal.close(true))
  const commit = (batch: Buffer): Promise<unknown> =>
    new Promise((committed, failed) => {
      journal.submit({
        addTo(encoder) {
          encoder.addBatches(NAME, PLACE, 1, [batch], batch.length)
          return 1
        },
        committed,
        failed,
        declined: failed,
        syncSegments: async () => {}
      })
    })
  return async (batch, count) => {
    for (let i = 0; i < count; i++) await commit(batch)
  }
}

for (const writes of ['direct', 'cached']) {
  test(`a disk with quick small syncs stays quick under large commits, with ${writes} writes`, async t => {
    const disk = controlTime(t)
    const files = new NodeFiles()
    if (writes === 'cached') files.openDirect = () => null
    const commit = await journalOn(t, files)
    const verdicts = new Set<boolean>()
    for (let round = 0; round < 10; round++) {
      disk.syncMs = 3
      await commit(LARGE, 10)
      verdicts.add(files.syncSpeed.isSlow)
      disk.syncMs = 0.2
      await commit(SMALL, 1)
    }
    t.strictSame([...verdicts], [false])
  })
}

for (const { size, batch, count } of [
  { size: 'small', batch: SMALL, count: 10 },
  { size: 'large', batch: LARGE, count: 70 }
]) {
  test(`a slow disk is recognized if all commits are ${size}`, async t => {
    controlTime(t).syncMs = 2
    const files = new NodeFiles()
    const commit = await journalOn(t, files)
    await commit(batch, count)
    t.equal(files.syncSpeed.isSlow, true)
  })
}

test('a blocking sync that waits behind the sync of a segment proves little', async t => {
  controlTime(t).syncMs = 3
  const files = new NodeFiles()
  const fd = files.open(path.join(temporaryDirectory(), 'file'), 'create')
  t.teardown(() => files.close(fd, true))
  const isSlowAfterTenSyncs = (): boolean => {
    for (let i = 0; i < 10; i++) files.blockingSyncs.fdatasync(fd)
    return files.syncSpeed.isSlow
  }
  const segmentSync = files.fdatasync(fd)
  t.equal(isSlowAfterTenSyncs(), false)
  await segmentSync
  t.equal(isSlowAfterTenSyncs(), true)
})
