// The tail cache keeps no more memory in use than it reports. It releases the memory of evicted and truncated batches.
// Runs alone: it changes flags of V8, and measures memory.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { test } from 'tap'
import { LogTail, TailCache } from '../../../../storage/log/state/tail-cache.ts'

const KIB = 1024

function collector(): () => void {
  setFlagsFromString('--expose-gc')
  return runInNewContext('gc') as () => void
}

/** Appends buffers of 64 KiB and returns weak references to their memory. */
function fill(tail: LogTail, from: number, count: number): WeakRef<ArrayBufferLike>[] {
  return Array.from({ length: count }, (_, index) => {
    const buffer = Buffer.allocUnsafeSlow(64 * KIB)
    tail.append(buffer, from + index, from + index)
    return new WeakRef(buffer.buffer)
  })
}

/** Counts the references whose memory is still in use. The garbage collector clears references only between
 *  macrotasks. */
async function alive(references: readonly WeakRef<ArrayBufferLike>[]): Promise<number> {
  const gc = collector()
  for (let turn = 0; turn < 3; turn++) {
    await new Promise(setImmediate)
    gc()
  }
  return references.filter(each => each.deref() !== undefined).length
}

test('the tail cache releases the memory of evicted batches', async t => {
  const cache = new TailCache(10 * 64 * KIB)
  const tail = new LogTail(cache)
  const references = fill(tail, 0, 100)
  t.ok(cache.sizeInBytes <= 10 * 64 * KIB)
  t.ok((await alive(references)) <= 11, 'ten, and possibly one on the stack')
  t.equal(tail.read(95, { maxBytes: 1e9, upto: 100, minOneMessage: true })?.records.length, 5)
  t.equal(tail.read(50, { maxBytes: 1e9, upto: 100, minOneMessage: true }), null)
})

test('the tail cache releases truncated batches and batches of removed logs', async t => {
  const cache = new TailCache(1000 * 64 * KIB)
  const gone = new LogTail(cache)
  const cut = new LogTail(cache)
  const references = [...fill(gone, 0, 50), ...fill(cut, 0, 50)]
  gone.clear()
  cut.truncateTo(10)
  t.equal(cache.sizeInBytes, 10 * 64 * KIB)
  t.ok((await alive(references)) <= 11)
})

test('a small batch in the tail cache does not keep its large request buffer in memory', async t => {
  const cache = new TailCache(1000 * KIB)
  const tail = new LogTail(cache)
  const frame = Buffer.allocUnsafeSlow(256 * KIB)
  frame.write('batch', 1000)
  tail.append(frame.subarray(1000, 1200), 0, 0)
  t.ok(cache.sizeInBytes <= 64 * KIB)
  const [copy] = tail.read(0, { maxBytes: 1000, upto: 1, minOneMessage: true })?.records ?? []
  t.equal(copy?.toString('latin1', 0, 5), 'batch')
})

test('an append evicts the blocks that have received no batch for some seconds', async t => {
  let nowMs = 0
  const cache = new TailCache(1000 * 64 * KIB, { monotonicMs: () => nowMs })
  const tail = new LogTail(cache)
  const quiet = new LogTail(cache)
  const all = { maxBytes: 1e9, upto: 100, minOneMessage: true }
  fill(quiet, 0, 1)
  for (let offset = 0; offset < 20; offset++) {
    nowMs += 1000
    fill(tail, offset, 1)
  }
  t.equal(cache.sizeInBytes, 4 * 64 * KIB)
  t.strictSame([quiet.read(0, all), tail.read(15, all), tail.read(16, all)?.records.length], [null, null, 4])
})
