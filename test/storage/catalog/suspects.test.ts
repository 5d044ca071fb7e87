// A log whose sync has failed is marked as suspect. The mark survives every crash, and is removed only when the
// affected data has been copied durably.
import { test } from 'tap'
import { Suspects } from '../../../storage/catalog/directory/suspects.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { shows } from '../../harness/shows.ts'

const PLACES = ['/data', '/elsewhere']
const DIRECTORY_ID = 'AAAAAAAAAAAAAAAAAAAAAw'
const SUSPECT = { topic: 'orders', partition: 0, durableEndOffset: 7, reason: 'EIO' }
const dice = { below: () => 0 }

async function disk(): Promise<MemoryFiles> {
  const files = new MemoryFiles()
  for (const place of PLACES) await files.mkdir(place)
  await files.syncDirectory('/')
  return files
}

test('marking a log as suspect, and removing the mark, both survive a power failure', async t => {
  const files = await disk()
  const suspects = new Suspects(files, PLACES, DIRECTORY_ID)
  t.ok(await suspects.mark(SUSPECT))
  const marked = files.crash(dice, 'drop')
  const found = await Suspects.load(marked, PLACES, DIRECTORY_ID)
  shows(t, found.all, [SUSPECT])
  await found.clear('orders-0')
  t.strictSame((await Suspects.load(marked, PLACES, DIRECTORY_ID)).all, [])
  const cleared = marked.crash(dice, 'drop')
  t.strictSame((await Suspects.load(cleared, PLACES, DIRECTORY_ID)).all, [], 'it does not reappear')
})

test('if the list of suspect logs cannot be written to one location, it is still written to the others', async t => {
  const files = await disk()
  files.inject({ operation: 'open', path: '/data/', code: 'EIO' })
  const suspects = new Suspects(files, PLACES, DIRECTORY_ID)
  t.ok(await suspects.mark(SUSPECT))
  shows(t, (await Suspects.load(files.crash(dice, 'drop'), PLACES, DIRECTORY_ID)).all, [SUSPECT])
})

test('on a full disk, one empty file marks all logs as suspect; with free space, marks are per log', async t => {
  const files = await disk()
  for (const name of ['orders-0', 'orders-1', 'gone-0.4711-delete']) {
    await files.mkdir(`/data/${name}`)
    await files.syncDirectory(`/data/${name}`)
  }
  await files.syncDirectory('/data')
  files.totalBytes = files.usedBytes
  const suspects = new Suspects(files, PLACES, DIRECTORY_ID)
  t.ok(await suspects.mark(SUSPECT))
  const full = files.crash(dice, 'drop')
  full.totalBytes = full.usedBytes
  const found = await Suspects.load(full, PLACES, DIRECTORY_ID)
  t.strictSame(
    found.all.map(each => `${each.topic}-${each.partition}`),
    ['orders-0', 'orders-1']
  )
  await found.clear('orders-0')
  const roomy = full.crash(dice, 'drop')
  const still = await Suspects.load(roomy, PLACES, DIRECTORY_ID)
  t.ok(still.has('orders-0') && still.has('orders-1'), 'there was no room for separate marks')
  roomy.totalBytes = MemoryFiles.UNLIMITED_BYTES
  const later = await Suspects.load(roomy, PLACES, DIRECTORY_ID)
  await later.clear('orders-0')
  const last = roomy.crash(dice, 'drop')
  const one = await Suspects.load(last, PLACES, DIRECTORY_ID)
  t.strictSame(
    one.all.map(each => each.partition),
    [1]
  )
  await one.clear('orders-1')
  const none = last.crash(dice, 'drop')
  t.strictSame((await Suspects.load(none, PLACES, DIRECTORY_ID)).all, [])
  t.strictSame(
    (await none.readdir('/data')).filter(name => name.includes('suspect') && !name.endsWith('.tmp')),
    []
  )
})
