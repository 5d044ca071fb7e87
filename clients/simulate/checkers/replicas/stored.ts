// What a remote log names in the store. The objects are read directly, without faults and without the broker's code.
import {
  isList,
  type RemoteLog,
  type RemoteSegment,
  rangesOf,
  type SegmentRow,
  segmentIn
} from '../../../../protocol/cluster/remote-log.ts'
import { batchesOf, checkBatch } from '../../../../protocol/records/batch.ts'
import { dataKey, dataKeys, indexKey, listKey } from '../../../../storage/remote/keys.ts'
import type { SegmentIndex } from '../../../../storage/remote/segment-index.ts'
import { demand } from '../../world/violation.ts'
import { type Row, type Rows, wholeRowAt } from './rows.ts'

/** The methods throw if an object that they have not read before is missing. */
export class Stored {
  readonly #objects: ReadonlyMap<string, Buffer>
  readonly #folder: string
  readonly #known: Rows
  readonly #lists = new Map<string, RemoteSegment[]>()
  readonly #rows = new Map<string, Row[]>()

  constructor(objects: ReadonlyMap<string, Buffer>, folder: string, known: Rows) {
    this.#objects = objects
    this.#folder = folder
    this.#known = known
  }

  segmentsOf(remote: RemoteLog): RemoteSegment[] {
    return rangesOf(remote).flatMap(range => {
      if (!isList(range)) return [range]
      const all =
        this.#lists.get(range.id) ??
        this.#document<{ segments: SegmentRow[] }>(listKey(this.#folder, range)).segments.map(segmentIn)
      this.#lists.set(range.id, all)
      return all.slice(-range.count)
    })
  }

  keysOf(remote: RemoteLog): string[] {
    const folder = this.#folder
    const ofSegments = this.segmentsOf(remote).flatMap(each => [indexKey(folder, each), ...dataKeys(folder, each)])
    return [...remote.lists.map(each => listKey(folder, each)), ...ofSegments]
  }

  checkWhole(remote: RemoteLog): void {
    for (const key of this.keysOf(remote)) this.#bytes(key)
  }

  rowsOf(segment: RemoteSegment): Row[] {
    const rows = this.#rows.get(segment.id) ?? this.#read(segment)
    this.#rows.set(segment.id, rows)
    return rows
  }

  chunksOf(segment: RemoteSegment): Buffer[] {
    const { chunks } = this.#document<SegmentIndex>(indexKey(this.#folder, segment))
    return chunks.map(({ object, position, length }) =>
      this.#bytes(dataKey(this.#folder, segment, object)).subarray(position, position + length)
    )
  }

  #read(segment: RemoteSegment): Row[] {
    return this.chunksOf(segment).flatMap(bytes =>
      Array.from(batchesOf(bytes), at => {
        checkBatch(bytes, at)
        return this.#known.intern(wholeRowAt(bytes, at))
      })
    )
  }

  #document<T>(key: string): T {
    const bytes = this.#bytes(key)
    return JSON.parse(bytes.toString('utf8', bytes.indexOf('\n')))
  }

  #bytes(key: string): Buffer {
    const bytes = this.#objects.get(key)
    demand(bytes !== undefined, 'copy-whole', () => `the remote log names ${key}, which the store does not have`)
    return bytes
  }
}
