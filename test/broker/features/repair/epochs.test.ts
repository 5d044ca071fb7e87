// Batches that disagree only with the history of leader epochs become readable again, whichever of the two is wrong.
import path from 'node:path'
import { test } from 'tap'
import { settleEpochs } from '../../../../broker/features/repair/epochs.ts'
import type { Log } from '../../../../storage/log/log.ts'
import { EPOCHS_FILE, fileName } from '../../../../storage/log/segments/file-names.ts'
import { logSource, type Source } from '../../../../storage/repair/copies.ts'
import { clearTail } from '../../../storage/log/state-access.ts'
import { readAround, replica, storedIn } from '../../../storage/repair/fixture.ts'
import { nodeWithTopics } from '../../directories/disk-node.ts'

const SILENT: Source = { name: 'broker 9', read: () => Promise.resolve({ kind: 'unavailable' }) }
const HISTORY = '0\n3\n0 0\n3 16\n12 32\n'
const ignore = (): void => {}

/** Returns where a reader is stopped before and afterwards. */
async function settle(log: Log, replicas: Source[], inSync = replicas): Promise<string[]> {
  const before = String((await readAround(log)).damaged)
  await settleEpochs({ log, replicas, inSync, leaderEpoch: 12, onRepaired: ignore, onHistoryCorrected: ignore })
  return [before, String((await readAround(log)).damaged)]
}

async function withSecondEpochAt(offset: number) {
  const one = await replica()
  one.log.epochs.truncateFromEnd(1)
  one.log.epochs.assign(3, offset)
  one.log.epochs.assign(12, 32)
  return one
}

test('a wrong history is corrected, with a replica that agrees and without any', async t => {
  const good = logSource((await replica()).log, 48)
  for (const replicas of [[SILENT, good], []]) {
    for (const [offset, damaged] of [
      [18, '16,17'],
      [14, '14,15']
    ] as const) {
      const { log, files } = await withSecondEpochAt(offset)
      t.strictSame(await settle(log, replicas), [damaged, ''])
      t.equal(String(files.readFileSync(path.join(log.directory, EPOCHS_FILE))), HISTORY)
    }
  }
})

test('a silent replica is waited for only while it is in sync', async t => {
  const { log } = await withSecondEpochAt(18)
  t.strictSame(await settle(log, [SILENT]), ['16,17', '16,17'])
  t.strictSame(await settle(log, [SILENT], []), ['16,17', ''])
})

test('a single replica replaces an epoch that is out of order, and no other damage', async t => {
  const one = await replica()
  const stored = storedIn(one)
  for (const index of [10, 23]) one.files.flipBit(stored[index]!.file, (stored[index]!.position + 14) * 8)
  t.strictSame(await settle(one.log, []), ['20,21,46,47', ''])
  t.strictSame([storedIn(one), one.log.epochs.format()], [stored, HISTORY])
  one.files.flipBit(stored[3]!.file, (stored[3]!.position + 7) * 8)
  one.files.flipBit(stored[6]!.file, (stored[6]!.position + 70) * 8)
  t.strictSame(await settle(one.log, []), ['6,7,12,13', '6,7,12,13'])
})

test('the history stays if a replica has another epoch than the batch', async t => {
  const one = await replica()
  const { file, position } = storedIn(one)[8]!
  one.files.flipBit(file, (position + 15) * 8)
  t.strictSame(await settle(one.log, [logSource((await replica()).log, 48)]), ['16,17', '16,17'])
})

test('a single broker settles such a range by itself', async t => {
  const node = await nodeWithTopics(t, 'moldau.tail.cache.bytes=0')
  node.files.flipBit(`/a/one-0/${fileName(0, 'log')}`, 14 * 8)
  const log = node.services.catalog.get({ topic: 'one', partition: 0 }) as Log
  clearTail(log)
  await readAround(log)
  await node.logged('log-repaired')
  t.strictSame(await node.read('one'), ['old'])
})
