// A power loss can take a file whose name was synced, and can keep a directory's changes in any order.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { readTopicId } from '../../../storage/catalog/directory/topic-id.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { ReserveFile } from '../../../storage/files/reserve-file.ts'
import type { Log } from '../../../storage/log/log.ts'
import { fileName } from '../../../storage/log/segments/file-names.ts'
import { settleLeftovers } from '../../../storage/log/state/leftovers.ts'
import { seededRandom } from '../../harness/random.ts'
import { alarmsOf, Machine, put, segmentOf } from '../journal/fixture.ts'
import { config } from '../log/fixture.ts'
import { topicId } from './fixture.ts'

/** A segment of this size takes one record. */
const ONE_RECORD = 100

test('a replay creates what a new log lacks', async t => {
  for (const lost of [segmentOf(0), '/data/t-0']) {
    const machine = new Machine()
    await machine.start()
    await machine.append([await machine.log(0), await machine.log(1)], 'first')
    machine.files.replace(lost, null)
    t.strictSame(await machine.valuesAfter('drop'), ['first'])
    t.strictSame(await machine.valuesAfter('drop'), ['first'], 'durably')
    t.strictSame(alarmsOf(machine), [])
  }
})

test('records that bypass the journal keep their topic id, with and without hard links', async t => {
  for (const disk of [{}, { link: () => false }]) {
    const machine = new Machine({ journalBytes: 0 })
    Object.assign(machine.files, disk)
    await machine.start()
    await machine.append([await machine.log(0)], 'first')
    machine.end('drop')
    t.equal(await machine.agenda.settled(readTopicId(machine.files, '/data/t-0')), topicId(1))
  }
})

test('a power loss during the creation of a log leaves its topic id or none, and never a corrupt one', async t => {
  const found = new Set<string | null>()
  for (let steps = 0, isDone = false; !isDone; steps++) {
    const machine = new Machine({ journalBytes: 0 })
    await machine.start()
    const log = await machine.log(0)
    put(log, 'first')
    isDone = await machine.agenda.happens(log.flush(), steps)
    for (let count = 0; count < 200; count++) {
      found.add(await readTopicId(machine.files.crash(machine.dice).copy({}), '/data/t-0'))
    }
  }
  t.strictSame(found, new Set([null, topicId(1)]))
})

test('a new log does not continue after a segment that was lost before its sync', async t => {
  for (const compacts of [false, true]) {
    const machine = new Machine({ policy: 'page-cache' })
    await machine.start()
    const log = await machine.agenda.settled(machine.openLog(0, ONE_RECORD))
    await machine.append([log], 'first')
    put(log, 'second')
    log.state.writer.write()
    machine.end('keep')
    machine.files.replace(segmentOf(0), null)
    const catalog = await machine.start()
    const opening = catalog.getOrCreate(log.topicPartition, topicId(1), { ...config, compacts })
    t.equal((await machine.agenda.settled(opening)).logEndOffset, 0)
  }
})

const REMOVALS: Record<string, (log: Log) => Promise<unknown>> = {
  retention(log) {
    log.advanceLogStartOffset(4)
    log.deleteOldSegments(4, 0)
    return log.state.truncation.replacing
  },
  'a full truncation': log => log.truncateFullyAndStartAt(4)
}

for (const [name, remove] of Object.entries(REMOVALS)) {
  test(`a power loss during ${name} leaves no gap, and keeps the log end offset`, async () => {
    for (let steps = 0, isDone = false; !isDone; steps++) {
      const machine = new Machine({ journalBytes: 0 }, steps)
      await machine.start()
      const log = await machine.agenda.settled(machine.openLog(0, ONE_RECORD))
      for (const value of 'abcd') await machine.append([log], value)
      isDone = await machine.agenda.happens(remove(log), steps)
      for (let count = 0; count < 8; count++) {
        const files = machine.files.crash(machine.dice)
        const bases = [0, 1, 2, 3, 4].filter(base => files.sizeOf(`/data/t-0/${fileName(base, 'log')}`) !== null)
        assert.match(bases.join(''), /^((0123|123|23|3)4?|4)$/)
      }
    }
  })
}

test('the indexes of a compacted segment are rebuilt if only the rename of its .txnindex has survived', async t => {
  const files = new MemoryFiles()
  const names = [fileName(0, 'log', 'swap'), fileName(0, 'index', 'swap'), fileName(0, 'txnindex')]
  for (const name of names) files.replace(`/${name}`, Buffer.alloc(0))
  t.strictSame(await settleLeftovers(files, '/', names), [fileName(0, 'log')])
})

test('the reserve file survives a power loss, also after it was spent and restored', async t => {
  let files = new MemoryFiles()
  const syncedSizes: number[] = []
  files.onOperation = (operation, _file, size) => {
    if (operation === 'sync' && size > 0) syncedSizes.push(size)
  }
  await new ReserveFile(files, '/', null).fill(Number.POSITIVE_INFINITY)
  const bytes = files.usedBytes
  t.strictSame(syncedSizes, [bytes / 2, bytes], 'the half that logs may use is an extent of its own')
  files = files.crash(seededRandom(1), 'drop')
  t.equal(files.sizeOf('/moldau-reserve'), bytes)
  new ReserveFile(files, '/', null).spend()
  files = files.copy()
  await new ReserveFile(files, '/', null).restore(Number.POSITIVE_INFINITY)
  t.equal(files.crash(seededRandom(1), 'drop').sizeOf('/moldau-reserve'), bytes)
})
