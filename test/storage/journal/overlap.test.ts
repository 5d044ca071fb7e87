// The journal on a slow disk: overlapping commits whose syncs the test ends in any order.
import { test } from 'tap'
import { reportsErrorsToEachOpenFile } from '../../../storage/files/sync-errors.ts'
import type { Log } from '../../../storage/log/log.ts'
import { alarmsOf, JOURNAL, Machine } from './fixture.ts'

const BEFORE = ['first', 'second', 'third']

/** Appends the values one by one while no sync ends. */
async function withHeldSyncs(values: readonly string[], isSlow = true) {
  const [machine, log] = (await Machine.withLogs(1)) as [Machine, Log]
  machine.files.syncSpeed.isSlow = isSlow
  await machine.append([log], 'third')
  const syncs: (() => void)[] = []
  machine.heldSyncs = syncs
  for (const value of values) await machine.append([log], value)
  machine.heldSyncs = null
  const syncedEndAfter = async (...order: number[]): Promise<number> => {
    for (const index of order) {
      syncs[index]!()
      await machine.agenda.drain()
    }
    return log.syncedEndOffset
  }
  return { machine, log, syncs, syncedEndAfter }
}

test('four commits of one log overlap on a slow disk, and none on a quick one', async t => {
  t.equal((await withHeldSyncs([...'abcdef'])).syncs.length, 4)
  t.equal((await withHeldSyncs([...'abcdef'], false)).syncs.length, 1)
})

test('commits are acknowledged in order', async t => {
  const { machine, syncedEndAfter } = await withHeldSyncs([...'abcd'])
  t.strictSame([await syncedEndAfter(3, 1), await syncedEndAfter(0), await syncedEndAfter(2)], [3, 5, 7])
  t.strictSame(await machine.valuesAfter('drop'), [...BEFORE, ...'abcd'])
})

test('a failed sync fails the commits before and after it', async t => {
  const { machine, log, syncedEndAfter } = await withHeldSyncs([...'abcd'])
  machine.files.inject({ operation: 'sync', path: 'journal', code: 'EIO', after: 1, times: 1 })
  t.strictSame([await syncedEndAfter(2, 1, 0, 3), log.isOffline, machine.offline.length], [3, true, 1])
})

test('a crash that keeps a commit and loses the one before it is no damage', async t => {
  const { machine, syncedEndAfter } = await withHeldSyncs([...'abc'])
  await syncedEndAfter(0, 2)
  t.strictSame([await machine.valuesAfter('drop'), alarmsOf(machine)], [[...BEFORE, 'a'], []])
})

test('the loss of a commit that a later one knew to be durable is damage', async t => {
  const { machine, syncedEndAfter } = await withHeldSyncs(['damaged', ...'bcde'])
  await syncedEndAfter(0, 1, 2, 3)
  machine.files.flipBit(JOURNAL, 8 * machine.files.readFileSync(JOURNAL)!.indexOf('damaged'))
  await machine.valuesAfter('drop')
  t.ok(alarmsOf(machine).some(each => each.event === 'journal-lost'))
})

test('syncs overlap only from Linux 4.13 on', async t => {
  const releases = ['3.16.0', '4.9.0-8-amd64', '4.13.0', '6.1.0']
  t.strictSame(
    releases.map(each => reportsErrorsToEachOpenFile('linux', each)),
    [false, false, true, true]
  )
  t.equal(reportsErrorsToEachOpenFile('darwin', '24.1.0'), false)
  t.equal(reportsErrorsToEachOpenFile('win32', '10.0.22631'), false)
})
