// A log can open while its recovered data is still unsynced. This data counts as synced only after the next sync, which
// happens on request or with the first new batch. In each test, the last batch of the reopened log is only in the page
// cache.
import { test } from 'tap'
import { OpenFiles } from '../../../storage/files/open-files.ts'
import { checkpoint } from '../../../storage/log/checkpoint.ts'
import { Log } from '../../../storage/log/log.ts'
import type { LogOptions } from '../../../storage/log/state/options.ts'
import { TailCache } from '../../../storage/log/state/tail-cache.ts'
import { shows } from '../../harness/shows.ts'
import { batchOf, logFixture } from '../log/fixture.ts'

const client = { leaderEpoch: 1, origin: 'client', nowMs: 1_700_000_000_000 } as const

/** Creates a log and reopens it with `syncsLater` after its process was killed. Its last batch is only in the page
 *  cache. */
async function recoveredLater(changes: Partial<LogOptions> = {}) {
  const { files, clock, failures, options } = await logFixture()
  const log = await Log.open(options)
  log.appendAsLeader(batchOf({ count: 40 }), client)
  clock.endTurn()
  await checkpoint(log.state)
  files.fdatasync = () => new Promise(() => {})
  log.appendAsLeader(batchOf(), client)
  clock.endTurn()
  delete (files as { fdatasync?: unknown }).fdatasync
  const reopen = (disk: typeof files, more: Partial<LogOptions>) => {
    const fresh = { files: disk, openFiles: new OpenFiles(disk), tailCache: new TailCache(1e6) }
    return Log.open({ ...options, ...fresh, recoveryPoint: 40, syncedEnd: 40, ...more })
  }
  const found = await reopen(files, { syncsLater: true, ...changes })
  const endAfterPowerLoss = async () => (await reopen(files.crash({ below: () => 0 }, 'drop'), {})).logEndOffset
  return { files, clock, failures, found, endAfterPowerLoss }
}

test('recovered data counts as durable only after a sync, or if a checkpoint file shows that it is synced', async t => {
  const early = await recoveredLater()
  shows(t, early.found.state, { logEndOffset: 41, writtenEndOffset: 41, syncedEndOffset: 40, wasWalked: true })
  t.equal(early.found.state.durableEndOffset, 40)
  t.equal(await early.endAfterPowerLoss(), 40, 'no later offset was published')

  const late = await recoveredLater({ syncedEnd: 41 })
  t.equal(late.found.syncedEndOffset, 40)
  t.equal(late.found.state.durableEndOffset, 41, 'the recorded synced end is not lowered')
  const told: number[] = []
  late.found.onSynced(end => told.push(end))
  await late.found.state.writer.syncRecovered()
  t.strictSame(told, [41])
  t.equal(late.found.syncedEndOffset, 41)
  t.equal(await late.endAfterPowerLoss(), 41)
})

test('recovered data is synced on request or with the next batch, whatever the flush policy is', async t => {
  const appended = await recoveredLater()
  appended.found.appendAsLeader(batchOf(), client)
  appended.clock.endTurn()
  await appended.found.flush()
  t.equal(appended.found.syncedEndOffset, 42)
  t.equal(await appended.endAfterPowerLoss(), 42, 'one sync covers the recovered and the new data')

  const cached = await recoveredLater({ policy: 'page-cache' })
  shows(t, cached.found.state, { syncedEndOffset: 41, durableEndOffset: 40 }, 'under page-cache written data counts')
  await cached.found.state.writer.syncRecovered()
  t.equal(await cached.endAfterPowerLoss(), 41, 'but it is synced too')

  const failed = await recoveredLater()
  failed.files.inject({ operation: 'sync', path: '.log', code: 'EIO', times: 1 })
  await failed.found.state.writer.syncRecovered()
  t.equal(failed.found.isOffline, true)
  shows(t, failed.failures, [{ operation: 'sync', durableEndOffset: 40 }])

  const suspect = await recoveredLater({ isSuspect: true })
  t.equal(suspect.found.syncedEndOffset, 41, 'copied data is synced before the log is open')
  t.equal(await suspect.endAfterPowerLoss(), 41)
})

test('if all recovered data is below the log start offset, the log starts empty and needs no sync', async t => {
  const { found, failures } = await recoveredLater({ logStartOffset: 45, syncedEnd: 0 })
  shows(t, found.state, { logStartOffset: 45, logEndOffset: 45, syncedEndOffset: 45, durableEndOffset: 45 })
  await found.state.writer.syncRecovered()
  await found.flush()
  t.notOk(found.isOffline)
  t.strictSame(failures, [])
})

test('deleted records do not count as durable, or a power loss would leave the log below its synced end', async t => {
  const { found, endAfterPowerLoss } = await recoveredLater({ logStartOffset: 41, policy: 'page-cache' })
  t.strictSame([found.durableEndOffset, await endAfterPowerLoss()], [40, 40])
})
