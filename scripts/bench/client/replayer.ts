// A consumer that reads a partition from its beginning, 1 MiB at a time as Kafka's clients do. As a program, it replays
// again and again for each order of its parent, so that it does not delay the parent's measurements.

import { pause } from '../../../clients/pause.ts'
import { encodeRequest } from '../../../protocol/frame.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { Pipe } from './pipe.ts'

const FETCH_BYTES = 1 << 20
const KEEP_BYTES = 512

export interface Replay {
  readonly address: string
  readonly topic: string
  readonly endOffset: number
  /** All batches are alike, so the size of a response tells the next offset. */
  readonly batch: { readonly bytes: number; readonly records: number }
  readonly from?: number
  readonly fetchBytes?: number
  /** Without a time, the partition is read once. */
  readonly seconds?: number
  readonly bytesPerSecond?: number
}

export interface Replayed {
  readonly bytes: number
  readonly seconds: number
  readonly firstRecordMs: number
  readonly nextOffset: number
}

export async function replay(order: Replay): Promise<Replayed> {
  const { address, topic, endOffset, batch, seconds, bytesPerSecond = Number.POSITIVE_INFINITY } = order
  const pipe = await Pipe.open(address, KEEP_BYTES)
  const startedMs = performance.now()
  const elapsedMs = (): number => performance.now() - startedMs
  let bytes = 0
  let firstRecordMs = Number.NaN
  let fetchOffset = order.from ?? 0
  while (seconds === undefined ? fetchOffset < endOffset : elapsedMs() < seconds * 1000) {
    fetchOffset %= endOffset
    const topics = [{ topic, partitions: [{ fetchOffset, partitionMaxBytes: order.fetchBytes ?? FETCH_BYTES }] }]
    const request = encodeRequest(fetch, 11, 0, 'bench', { maxWaitMs: 30_000, minBytes: 1, topics })
    const size = await new Promise<number>(resolve => pipe.send(request, (_, size) => resolve(size)))
    const batches = Math.floor(size / batch.bytes)
    if (batches === 0) throw new Error(`no records at offset ${fetchOffset}`)
    if (bytes === 0) firstRecordMs = elapsedMs()
    bytes += batches * batch.bytes
    fetchOffset += batches * batch.records
    const aheadMs = (bytes / bytesPerSecond) * 1000 - elapsedMs()
    if (aheadMs > 0) await pause(aheadMs)
  }
  pipe.close()
  return { bytes, seconds: elapsedMs() / 1000, firstRecordMs, nextOffset: fetchOffset }
}

if (process.argv[1] === import.meta.filename) {
  process.on('message', (order: Replay) => void replay(order).then(replayed => process.send?.(replayed)))
  process.on('disconnect', () => process.exit())
}
