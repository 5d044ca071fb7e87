// The parts of a segment. The index files are compared with Kafka's, and lookups with a simple model. Also tests the
// limits of the tail cache and of the open files.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import * as fc from 'fast-check'
import { test } from 'tap'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { type OpenFile, OpenFiles } from '../../../storage/files/open-files.ts'
import { fileName, parseFileName } from '../../../storage/log/segments/file-names.ts'
import { OffsetIndex } from '../../../storage/log/segments/offset-index.ts'
import { TimeIndex } from '../../../storage/log/segments/time-index.ts'
import { LogTail, TailCache } from '../../../storage/log/state/tail-cache.ts'
import { batchOf } from './fixture.ts'

interface Golden {
  file: string
  hex: string
  entries: { offset: number; position: number; timestamp: number }[]
}

const golden = fs
  .readFileSync('test/golden/indexes.jsonl', 'utf8')
  .trim()
  .split('\n')
  .map(line => JSON.parse(line) as Golden)
const goldenOf = (kind: string) => golden.find(({ file }) => file.endsWith(kind)) as Golden

function put(files: MemoryFiles, path: string, bytes: Buffer): void {
  const fd = files.open(path, 'create')
  files.ftruncate(fd, 0)
  files.writev(fd, [bytes], 0)
  files.close(fd)
}

test("the offset index equals Kafka's, byte for byte", async t => {
  const files = new MemoryFiles()
  const { hex, entries } = goldenOf('.index')
  const index = new OffsetIndex(files, '/i', 1000)
  index.reset()
  for (const { offset, position } of entries) index.append(offset, position)
  index.write()
  t.notOk(index.isDurable)
  await index.sync()
  t.ok(index.isDurable)
  t.equal(files.readFileSync('/i')?.toString('hex'), hex)
  const read = new OffsetIndex(files, '/i', 1000)
  // The first entry in Kafka's file is zero. This entry is removed on load, like the zeros at the end of a preallocated
  // file, but lookups return the same result.
  t.equal(read.positionBefore(1000), 0)
  t.equal(read.positionBefore(999), 0)
})

test("the time index equals Kafka's, byte for byte", async t => {
  const files = new MemoryFiles()
  const { hex, entries } = goldenOf('.timeindex')
  const index = new TimeIndex(files, '/t', 1000)
  index.reset()
  for (const { timestamp, offset } of entries) index.append(timestamp, offset)
  index.append(1, 5000)
  index.write()
  t.equal(files.readFileSync('/t')?.toString('hex'), hex)
  const read = new TimeIndex(files, '/t', 1000)
  t.strictSame(
    entries.map((_, at) => read.entry(at)),
    entries
  )
  t.strictSame(read.last(), entries.at(-1))
  t.equal(read.offsetBefore(1700000000049), 1003)
  t.equal(read.offsetBefore(1700000000050), 1199)
  t.equal(read.offsetBefore(0), 1000)
})

test('trailing zeros in an index file are removed; any other trailing bytes count as damage', async t => {
  const files = new MemoryFiles()
  const entries = Buffer.from('0000000400001004000000c800002328', 'hex')
  put(files, '/i', Buffer.concat([entries, Buffer.alloc(4000)]))
  const padded = new OffsetIndex(files, '/i', 1000)
  t.equal(padded.count, 2)
  t.notOk(padded.isBroken)
  padded.append(2000, 100_000)
  padded.write()
  t.equal(files.sizeOf('/i'), 24)
  put(files, '/i', Buffer.concat([entries, entries]))
  const repeated = new OffsetIndex(files, '/i', 1000)
  t.equal(repeated.count, 2)
  t.ok(repeated.isBroken, 'offsets must increase')
  put(files, '/i', entries.subarray(0, 12))
  t.ok(new OffsetIndex(files, '/i', 1000).count === 1)
})

test('an index that is not in use takes no memory, and loses no entry', async t => {
  const files = new MemoryFiles()
  const index = new OffsetIndex(files, '/i', 0)
  index.reset()
  for (let at = 1; at <= 100; at++) index.append(at * 10, at * 100)
  index.unload()
  t.ok(index.isLoaded, 'unwritten entries stay in memory')
  index.write()
  index.unload()
  t.notOk(index.isLoaded)
  t.equal(index.positionBefore(505), 5000)
  index.truncateTo(500)
  t.equal(index.count, 49)
  index.append(500, 5001)
  index.write()
  index.unload()
  t.strictSame(index.entry(49), { offset: 500, position: 5001 })
  t.equal(files.sizeOf('/i'), 400)
  t.notOk(index.canHold(2 ** 31))
  t.ok(index.canHold(2 ** 31 - 1))
})

test('lookups in the offset and time indexes agree with a linear search', async t => {
  const steps = fc.array(fc.tuple(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 9 })), {
    maxLength: 80,
    size: 'max'
  })
  await fc.assert(
    fc.property(steps, fc.integer({ min: 0, max: 500 }), fc.integer({ min: 0, max: 500 }), (deltas, asked, cut) => {
      const files = new MemoryFiles()
      const offsets = new OffsetIndex(files, '/i', 100)
      const times = new TimeIndex(files, '/t', 100)
      offsets.reset()
      times.reset()
      let model: { offset: number; position: number }[] = []
      let last = { offset: 100, position: 1 }
      for (const [byOffset, byPosition] of deltas) {
        last = { offset: last.offset + byOffset, position: last.position + byPosition }
        offsets.append(last.offset, last.position)
        times.append(last.position, last.offset)
        model.push(last)
      }
      const check = () => {
        assert.equal(
          offsets.positionBefore(100 + asked),
          model.findLast(each => each.offset <= 100 + asked)?.position ?? 0
        )
        assert.equal(times.offsetBefore(asked), model.findLast(each => each.position <= asked)?.offset ?? 100)
      }
      check()
      offsets.truncateTo(100 + cut)
      times.truncateTo(100 + cut)
      model = model.filter(each => each.offset < 100 + cut)
      assert.equal(offsets.count, model.length)
      assert.equal(times.count, model.length)
      check()
    }),
    { numRuns: 60 }
  )
  t.pass()
})

test('names of segment files are parsed and formatted as by Kafka', t => {
  t.equal(fileName(1000, 'timeindex'), '00000000000000001000.timeindex')
  t.strictSame(parseFileName('00000000000000001000.log.swap'), { baseOffset: 1000, kind: 'log', stage: 'swap' })
  for (const name of [
    '1000.log',
    '00000000000000001000.log.bak',
    'x',
    '99999999999999999999.log',
    'partition.metadata'
  ]) {
    t.equal(parseFileName(name), null, name)
  }
  t.end()
})

const all = { maxBytes: 1e9, upto: 1e9, minOneMessage: true }

function fill(tail: LogTail, from: number, count: number, make: () => Buffer): void {
  for (let offset = from; offset < from + count; offset++) tail.append(make(), offset, offset)
}

test('the tail cache counts the buffers that its batches refer to, and stays within its limit', t => {
  const cache = new TailCache(1_000_000)
  const tail = new LogTail(cache)
  const frame = Buffer.allocUnsafeSlow(500_000)
  tail.append(frame.subarray(0, 250_000), 0, 0)
  t.equal(cache.sizeInBytes, 500_000, 'the whole frame')
  tail.append(frame.subarray(250_000), 1, 1)
  t.equal(cache.sizeInBytes, 500_000, 'once')
  tail.append(Buffer.allocUnsafeSlow(600_000), 2, 2)
  t.equal(cache.sizeInBytes, 600_000)
  t.equal(tail.read(0, all), null)
  t.equal(tail.read(2, all)?.sizeInBytes, 600_000)
  tail.append(Buffer.allocUnsafeSlow(2_000_000), 3, 3)
  t.equal(cache.sizeInBytes, 0, 'larger than the cache, so not kept')
  t.equal(tail.read(3, all), null)
  t.end()
})

test('the tail cache copies a small batch, so that the large request buffer around it can be released', t => {
  const cache = new TailCache(10_000_000)
  const tail = new LogTail(cache)
  fill(tail, 0, 100, () => Buffer.allocUnsafeSlow(1_000_000).fill(7).subarray(0, 1000))
  t.ok(cache.sizeInBytes <= 2 * 65536, String(cache.sizeInBytes))
  t.equal(tail.read(0, all)?.records.length, 100)
  t.ok(tail.read(50, all)?.records[0]?.every(byte => byte === 7))
  t.end()
})

test('the tail cache evicts the oldest batches of all logs first, and leaves no gap in a log', t => {
  const cache = new TailCache(100_000)
  const tails = [new LogTail(cache), new LogTail(cache)] as const
  for (let offset = 0; offset < 3000; offset++) {
    const tail = tails[offset % 7 === 0 ? 1 : 0]
    tail.append(Buffer.allocUnsafeSlow(1000), Math.floor(offset / 1), offset)
  }
  t.ok(cache.sizeInBytes <= 100_000)
  t.equal(tails[0].read(2000, all), null)
  t.ok((tails[0].read(2990, all)?.records.length ?? 0) > 5)
  tails[0].truncateTo(2950)
  t.strictSame(tails[0].read(2950, all)?.records, [])
  tails[0].append(Buffer.allocUnsafeSlow(1000), 2950, 2960)
  t.equal(tails[0].read(2955, all)?.endOffset, 2961)
  const before = cache.sizeInBytes
  tails[0].clear()
  tails[1].clear()
  t.ok(before > 0)
  t.equal(cache.sizeInBytes, 0, 'only held memory is counted')
  fill(tails[1], 5000, 10, () => batchOf())
  t.equal(tails[1].read(5000, all)?.records.length, 10)
  t.end()
})

test('the least recently used segment files are closed first, but never while they are being read', async t => {
  const files = new MemoryFiles()
  const open = new OpenFiles(files, 2)
  const idle: string[] = []
  const file = (path: string): OpenFile => ({ path, fd: -1, pins: 0, onIdle: () => idle.push(path) })
  const a = file('/a')
  const b = file('/b')
  const c = file('/c')
  const d = file('/d')
  t.throws(() => open.use(a), { code: 'ERR_STORAGE' }, 'creating it by mistake would produce an empty segment')
  open.create(a)
  open.create(b)
  open.use(a)
  open.create(c)
  t.strictSame(idle, ['/b'])
  open.pin(a)
  open.pin(c)
  open.create(d)
  t.equal(open.count, 3, 'all in use: the limit is exceeded')
  open.unpin(a)
  t.equal(open.count, 2, 'until one is released')
  open.close(c)
  t.not(c.fd, -1, 'in use')
  open.unpin(c)
  t.equal(c.fd, -1)
  t.equal(files.openCount, open.count)
})
