// Consumers read old records from the segment files. They get every batch once and complete. Each read continues where
// the previous one ended. The memory of a read is not reused until the consumer releases that memory.
import { test } from 'tap'
import { Holds, memoryPool } from '../../../../protocol/memory-pool.ts'
import { Log } from '../../../../storage/log/log.ts'
import { TailCache } from '../../../../storage/log/state/tail-cache.ts'
import { batchOf, config, logFixture } from '../fixture.ts'

const client = { leaderEpoch: 0, origin: 'client', nowMs: 1_700_000_000_000 } as const
const SEGMENT_BYTES = 3_000_000
const INDEXED = { ...config, segmentBytes: SEGMENT_BYTES, indexIntervalBytes: 100_000 }

/** Creates a log whose batches are not in the tail cache. `reads` lists all reads of its files. */
async function coldLog(values: readonly number[]) {
  const fixture = await logFixture({ config: INDEXED, tailCache: new TailCache(1) })
  const log = await Log.open(fixture.options)
  const batches: Buffer[] = []
  const fill = async (valueBytes: number): Promise<void> => {
    const batch = batchOf({ valueBytes, value: String(batches.length).padEnd(valueBytes, 'v') })
    log.appendAsLeader(batch, client)
    batches.push(Buffer.from(batch))
    await log.flush()
  }
  for (const each of values) await fill(each)
  const reads: { position: number; size: number }[] = []
  const read = fixture.files.read.bind(fixture.files)
  fixture.files.read = async (fd, buffer, position) => {
    const size = await read(fd, buffer, position)
    reads.push({ position, size })
    return size
  }
  return { log, batches, fill, reads }
}

/** A consumer that reads up to the end of the log. It copies the result of a read only after other consumers have read
 *  too. So the test fails if the memory was reused too early. */
class CatchingUp {
  readonly #log: Log
  readonly #maxBytes: number
  #holds = new Holds()
  #pending: Buffer[] = []
  offset = 0
  readonly got: Buffer[] = []

  constructor(log: Log, maxBytes: number) {
    this.#log = log
    this.#maxBytes = maxBytes
  }

  async next(): Promise<number> {
    const o = { upto: this.#log.logEndOffset, maxBytes: this.#maxBytes, minOneMessage: true, holds: this.#holds }
    const { records, sizeInBytes, endOffset } = await this.#log.read(this.offset, o)
    this.#pending = records
    this.offset = endOffset
    return sizeInBytes
  }

  letGo(): void {
    for (const each of this.#pending) this.got.push(Buffer.from(each))
    this.#pending = []
    this.#holds.letGo()
  }
}

const MIXED = Array.from({ length: 120 }, (_, index) => [90, 70_000, 3000, 300_000, 12][index % 5]!)

test('consumers that read old segments get every batch complete, whatever maximum size they request', async t => {
  memoryPool.isPoisonous = true
  t.teardown(() => {
    memoryPool.isPoisonous = false
  })
  const { log, batches } = await coldLog(MIXED)
  t.ok([...log.state.segments].length > 2)
  const readers = [1, 65_000, 600_000, 1_000_000, 9_000_000].map(maxBytes => new CatchingUp(log, maxBytes))
  for (let read = 1; read > 0;) {
    const sizes = await Promise.all(readers.map(each => each.next()))
    for (const each of readers) each.letGo()
    read = Math.max(...sizes)
  }
  const all = Buffer.concat(batches)
  for (const each of readers) t.ok(Buffer.concat(each.got).equals(all))
})

test('a fetch continues at the file position where the previous fetch ended, and reads no batch twice', async t => {
  const { log, batches, reads } = await coldLog(Array(40).fill(200_000))
  const size = batches[0]!.length
  const perSegment = Math.floor(SEGMENT_BYTES / size)
  const reader = new CatchingUp(log, 3 * size)
  let taken = 0
  for (let at = 0; (await reader.next()) > 0; at = reader.offset) {
    const { position } = reads[reads.length - 1] as (typeof reads)[number]
    t.equal(position, (at % perSegment) * size, `from ${at}`)
    reader.letGo()
    taken++
  }
  t.equal(reader.offset, 40)
  t.equal(reads.length, taken)
  // A second consumer needs hardly any new memory, because the released memory is reused.
  const before = memoryPool.sizeInBytes
  const again = new CatchingUp(log, 3 * size)
  while ((await again.next()) > 0) again.letGo()
  t.ok(memoryPool.sizeInBytes <= before + SEGMENT_BYTES)
})

test('after a truncation, the file positions of earlier fetches are not used any more', async t => {
  const { log, batches, fill } = await coldLog(Array(6).fill(200_000))
  const reader = new CatchingUp(log, 450_000)
  for (let n = 0; n < 3; n++) {
    await reader.next()
    reader.letGo()
  }
  t.equal(reader.offset, 6)
  await log.truncateTo(2)
  batches.length = 2
  for (const valueBytes of [50_000, 10, 120_000, 90_000, 700, 150_000]) await fill(valueBytes)
  t.equal(log.logEndOffset, 8)
  while ((await reader.next()) > 0) reader.letGo()
  t.ok(Buffer.concat(reader.got.slice(3)).equals(Buffer.concat(batches.slice(6))))
})
