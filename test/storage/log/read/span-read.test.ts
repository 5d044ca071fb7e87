// Tests reads from the page cache: spans, which are byte ranges of a segment file, and synchronous reads. Both find the
// same batches as ordinary reads, and notice changes of the file.
import * as fc from 'fast-check'
import { test } from 'tap'
import { Holds } from '../../../../protocol/memory-pool.ts'
import { MemoryFiles } from '../../../../storage/files/files-memory.ts'
import { OpenFiles } from '../../../../storage/files/open-files.ts'
import { Log } from '../../../../storage/log/log.ts'
import { readSpan } from '../../../../storage/log/read/span-read.ts'
import { sampleConfig } from '../../sample-config.ts'
import { batchOf, logFixture } from '../fixture.ts'

const MIB = 1 << 20
const client = { leaderEpoch: 0, origin: 'client', nowMs: 1_700_000_000_000 } as const

/** Two segments with batches of three records, from 100 bytes to 90 KB. */
async function filled(filesMax = 40) {
  const sendfile = { cachedBytes: (): number => 3 * MIB, send: () => 0, disablePacing() {} }
  const files = Object.assign(new MemoryFiles(), { sendfile })
  const openFiles = new OpenFiles(files, filesMax)
  const { options, clock } = await logFixture({ files, openFiles, config: sampleConfig({ segmentBytes: 3 * MIB }) })
  const log = await Log.open(options)
  for (let i = 0; i < 300; i++)
    log.appendAsLeader(batchOf({ count: 3, valueBytes: [5, 30_000, 400, 9, 2000][i % 5]! }), client)
  await log.flush()
  const holds = new Holds()
  const spanAt = (from: number, maxBytes = MIB, upto = log.logEndOffset) =>
    readSpan(log.state, from, { maxBytes, upto, holds, isReadCommitted: false })
  return { log, clock, files, openFiles, holds, spanAt }
}

test('a read that returns a file range has the same bytes and end offset as an ordinary read', async t => {
  const { log, holds, spanAt } = await filled()
  log.state.tail.clear()
  let spans = 0
  const offsets = fc.nat(899)
  const sizes = fc.integer({ min: MIB / 2, max: 4 * MIB })
  const property = fc.property(offsets, offsets, sizes, async (from, count, maxBytes) => {
    holds.letGo()
    const upto = Math.min(900, from + count + 1)
    const found = spanAt(from, maxBytes, upto)
    if (found === null) return true
    spans++
    log.state.tail.clear()
    const read = await log.read(from, { maxBytes, upto, minOneMessage: false })
    const bytes = found.span.read(0, found.span.length)
    return (
      bytes.equals(Buffer.concat(read.records)) &&
      found.endOffset === read.endOffset &&
      bytes.readInt32BE(4) === from - (from % 3)
    )
  })
  await fc.assert(property, { numRuns: 200 })
  t.ok(spans > 50, `${spans} reads gave a span`)
})

test('a file range from a read cannot be read or sent after the log was truncated', async t => {
  const { log, spanAt } = await filled()
  const found = spanAt(0)
  await log.truncateTo(30)
  t.throws(() => found?.span.read(0, 100), /changed while/)
  t.throws(() => found?.span.send(-1, 0, 100), /changed while/)
})

test('a read returns no file range if a batch header is damaged; a range of a shortened file fails', async t => {
  const { files, spanAt } = await filled()
  const found = spanAt(0)
  const fd = files.open('/data/t-0/00000000000000000000.log', 'write')
  files.writev(fd, [Buffer.from([9])], 16)
  t.equal(spanAt(0), null)
  files.ftruncate(fd, 1000)
  t.throws(() => found?.span.read(900, 200), { code: 'ERR_STORAGE' })
})

test('unsent spans use at most a quarter of the open-file limit, and releasing a span frees its file', async t => {
  const { holds, spanAt } = await filled(4)
  t.ok(spanAt(0))
  t.equal(spanAt(600), null)
  holds.letGo()
  t.ok(spanAt(600))
})

test('a file range from a read stays readable after its segment file was closed and deleted', async t => {
  const { log, files, openFiles, holds, spanAt } = await filled()
  const found = spanAt(0)
  const before = found?.span.read(0, 1000)
  const count = openFiles.count
  const { file } = log.state.segments.first
  openFiles.close(file)
  await files.unlink(file.path)
  t.strictSame(found?.span.read(0, 1000), before)
  holds.letGo()
  t.equal(openFiles.count, count - 1)
})

test('a read returns a file range only for data in the page cache; that check is cached for 500 ms', async t => {
  const { files, clock, spanAt } = await filled()
  files.sendfile.cachedBytes = () => 2 * MIB
  t.ok(spanAt(0))
  files.sendfile.cachedBytes = () => MIB / 2
  t.ok(spanAt(90), 'within the known range')
  t.equal(spanAt(240), null, 'partly beyond it')
  await clock.advance(500)
  t.equal(spanAt(0), null)
})

test('a read that continues in the page cache is synchronous, and returns the stored bytes', async t => {
  const { log, holds } = await filled()
  log.state.tail.clear()
  const o = { maxBytes: 200_000, upto: log.logEndOffset, minOneMessage: true }
  let from = 0
  let syncReads = 0
  while (from < log.logEndOffset) {
    const reading = log.read(from, { ...o, holds, mayReadSync: true })
    if (!(reading instanceof Promise)) syncReads++
    const actual = await reading
    const expected = await log.read(from, o)
    t.ok(Buffer.concat(actual.records).equals(Buffer.concat(expected.records)), `bytes from offset ${from}`)
    from = actual.endOffset
    holds.letGo()
  }
  t.ok(syncReads > 20)
})

test('a read uses the thread pool if its bytes are not in the page cache, or after a truncation', async t => {
  const { log, files, clock } = await filled()
  log.state.tail.clear()
  const o = { maxBytes: 200_000, upto: 300, minOneMessage: true, mayReadSync: true }
  const isSync = async (): Promise<boolean> => {
    const reading = log.read(0, o)
    await reading
    return !(reading instanceof Promise)
  }
  t.strictSame([await isSync(), await isSync()], [false, true], 'only the second read knows its position')
  await log.truncateTo(600)
  t.strictSame([await isSync(), await isSync()], [false, true])
  files.sendfile.cachedBytes = () => 0
  await clock.advance(500)
  t.equal(await isSync(), false)
})

test('a synchronous read reports a damaged batch with the same error as an asynchronous read', async t => {
  const { log, files } = await filled()
  log.state.tail.clear()
  const o = { maxBytes: 200_000, upto: 300, minOneMessage: true, mayReadSync: true }
  const { endOffset, sizeInBytes } = await log.read(0, o)
  files.writev(files.open(log.state.segments.first.file.path, 'write'), [Buffer.alloc(61)], sizeInBytes)
  await t.rejects(async () => log.read(endOffset, o), { code: 'ERR_LOG_CORRUPT' })
})
