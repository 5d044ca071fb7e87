// Consumers replay four times as many partitions as the cache has room for chunks, like 500 with the default cache.
import { test } from 'tap'
import type { TieredPartition } from '../../../../../broker/features/tiering/reads/parts.ts'
import { StoreWaits } from '../../../../../broker/fetch/store-waits.ts'
import { BATCH_HEADER_BYTES } from '../../../../../protocol/records/batch.ts'
import { crc32c } from '../../../../../protocol/records/crc32c.ts'
import { pause } from '../../../../../storage/files/pause.ts'
import { batchAt, readerOf, type SegmentDraft, whenToRetry } from './generated.ts'

const KIB = 1024
const MIB = 1024 * KIB
const PARTITIONS = 16

type Reader = ReturnType<typeof readerOf>

interface Fetches {
  readonly partitionBytes: number
  readonly responseBytes: number
  /** Between two fetches. */
  readonly pauseMs: number
}

/** The batches have these sizes in turn. `step` above 1 leaves gaps between their offsets. */
function segmentOf(chunkCount: number, sizes: readonly number[], step = 1): SegmentDraft {
  let count = 0
  const chunks = Array.from({ length: chunkCount }, () => {
    const batches: Buffer[] = []
    for (let bytes = 0; ; count++) {
      const batch = batchAt(count * step, { bytes: sizes[count % sizes.length]! })
      bytes += batch.length
      if (bytes > MIB) return Buffer.concat(batches)
      batches.push(batch)
    }
  })
  return { endOffset: (count - 1) * step + 1, chunks }
}

const checksumOf = (pieces: readonly Buffer[], before = 0): number =>
  pieces.reduce((sum, each) => crc32c(each, sum), before)

/** Returns the checksum of each partition's bytes. As in Kafka's consumer, a partition with records goes to the end. */
async function consume({ reads, clock }: Reader, partitions: TieredPartition[], o: Fetches): Promise<number[]> {
  const places = partitions.map(partition => ({ partition, next: 0, checksum: 0 }))
  for (const order = new Set(places); order.size > 0;) {
    const waits = new StoreWaits(reads)
    let leftBytes = o.responseBytes
    for (const place of [...order]) {
      if (leftBytes <= 0) break
      const { endOffset: upto } = place.partition.remote
      const maxBytes = Math.min(o.partitionBytes, leftBytes)
      const limits = { upto, maxBytes, minOneMessage: leftBytes === o.responseBytes, isConsumer: true }
      const read = reads.read(place.partition, place.next, { ...limits, loading: waits.nextLoading(leftBytes) })
      if (read.kind === 'wait') waits.add(read, maxBytes)
      if (read.kind !== 'records' || read.sizeInBytes === 0) continue
      Object.assign(place, { next: read.endOffset, checksum: checksumOf(read.records, place.checksum) })
      leftBytes -= read.sizeInBytes
      order.delete(place)
      if (place.next < upto) order.add(place)
    }
    await (leftBytes < o.responseBytes ? pause(clock, o.pauseMs) : whenToRetry(reads, waits))
  }
  return places.map(each => each.checksum)
}

const BATCHES = { small: [5000], 'half a fetch': [70_000], mixed: [10, 200_000, 3000, 40_000], large: [600_000] }
const CONSUMERS: Record<string, Fetches & { readonly count: number }> = {
  'many with small fetches': { count: PARTITIONS, partitionBytes: 128 * KIB, responseBytes: 10 * MIB, pauseMs: 100 },
  'many slow ones': { count: PARTITIONS, partitionBytes: 128 * KIB, responseBytes: 10 * MIB, pauseMs: 12_000 },
  'many with large fetches': { count: PARTITIONS, partitionBytes: MIB, responseBytes: 10 * MIB, pauseMs: 100 },
  'one with small fetches': { count: 1, partitionBytes: 128 * KIB, responseBytes: 3 * MIB, pauseMs: 100 },
  'one with large fetches': { count: 1, partitionBytes: MIB, responseBytes: 2.5 * MIB, pauseMs: 100 },
  'a few slow ones': { count: 4, partitionBytes: MIB, responseBytes: 10 * MIB, pauseMs: 3000 }
}

for (const [consumers, { count, ...fetches }] of Object.entries(CONSUMERS)) {
  test(`a replay fetches at most 1.5 bytes for each that it delivers: ${consumers}`, async t => {
    for (const [batches, sizes] of Object.entries(BATCHES)) {
      const reader = readerOf(`moldau.remote.cache.bytes=${(PARTITIONS / 4) * MIB}`)
      const segment = segmentOf(4, sizes)
      const shares = Array.from({ length: count }, (): TieredPartition[] => [])
      for (let index = 0; index < PARTITIONS; index++) shares[index % count]!.push(await reader.partitionOf([segment]))
      const all = Promise.all(shares.map(each => consume(reader, each, fetches)))
      const { result, ms } = await reader.timed(all, fetches.pauseMs)
      const ratio = reader.store.bytes.get / (PARTITIONS * Buffer.concat(segment.chunks).length)
      t.strictSame(new Set(result.flat()), new Set([checksumOf(segment.chunks)]))
      t.ok(ratio <= 1.5, `${batches}: ${ratio.toFixed(2)}, with ${reader.store.requests.get} requests in ${ms} ms`)
      reader.reads.close()
    }
  })
}

const IN_PARTS: Fetches = { partitionBytes: 128 * KIB, responseBytes: MIB, pauseMs: 0 }

test('two groups at different speeds load no whole chunk again, and one large batch causes few requests', async t => {
  const reader = readerOf(`moldau.remote.cache.bytes=${MIB / 4}`)
  const segment = segmentOf(2, [40_000, ...Array<number>(500).fill(2000)])
  const partitions = [await reader.partitionOf([segment]), await reader.partitionOf([segment])]
  const groups = [100, 150].map(pauseMs => consume(reader, partitions, { ...IN_PARTS, pauseMs }))
  const { result } = await reader.timed(Promise.all(groups))
  const { bytes, requests } = reader.store
  t.strictSame(new Set(result.flat()), new Set([checksumOf(segment.chunks)]))
  t.ok(bytes.get <= 1.5 * 8 * MIB, `${bytes.get} bytes`)
  t.ok(requests.get <= 2 * ((8 * MIB) / IN_PARTS.partitionBytes), `${requests.get} requests`)
})

test('a chunk with gaps between its offsets is read whole', async t => {
  const reader = readerOf('moldau.remote.cache.bytes=0')
  const segment = segmentOf(2, [5000], 3)
  const { result } = await reader.timed(consume(reader, [await reader.partitionOf([segment])], IN_PARTS))
  t.strictSame(result, [checksumOf(segment.chunks)])
})

test('a part with a damaged byte is never returned, also if the checksum of its batch does not cover that byte', async t => {
  const reader = readerOf('moldau.remote.cache.bytes=0')
  const chunk = Buffer.concat([0, 1, 2].map(offset => batchAt(offset, { bytes: 60_000 })))
  const wrong: number[] = []
  for (let at = 0; at < BATCH_HEADER_BYTES + 4; at++) {
    const partition = await reader.partitionOf([{ endOffset: 3, chunks: [chunk] }])
    const object = [...reader.store.objects].findLast(([key]) => key.endsWith('.log'))![1]
    object[chunk.length / 3 + at]! ^= 1
    const all = consume(reader, [partition], IN_PARTS)
    await reader.clock.advance(500)
    object[chunk.length / 3 + at]! ^= 1
    if ((await reader.timed(all)).result[0] !== crc32c(chunk)) wrong.push(at)
  }
  t.strictSame(wrong, [])
})
