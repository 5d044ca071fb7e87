// A row is the checkers' summary of a batch: the values that identify the batch, without its bytes. If several logs
// have the same batch, they share one row object, so that replicas can be compared by reference.

import { readMarker } from '../../../../protocol/cluster/marker.ts'
import {
  baseOffset,
  baseSequence,
  baseTimestamp,
  crc,
  isControl,
  isTransactional,
  lastOffset,
  maxTimestamp,
  partitionLeaderEpoch,
  producerEpoch,
  producerId,
  recordCount,
  sizeInBytes
} from '../../../../protocol/records/batch.ts'
import { firstIndexNotBefore } from '../../../../protocol/search.ts'
import type { LeaderEpoch, Offset, TimestampMs } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'
import { type VoterKey, votersAt } from './voter-keys.ts'

export interface Row {
  readonly base: Offset
  readonly last: Offset
  readonly epoch: LeaderEpoch
  readonly crc: number
  /** Identifies the batch that the producer sent. The fingerprint is computed from the checksum and the timestamp. The
   *  offset and the epoch are not used, because the broker changes them. */
  readonly fingerprint: number
  readonly count: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly sequence: number
  readonly isControl: boolean
  readonly bytes?: number
  readonly maxTimestamp?: TimestampMs
  readonly isTransactional?: boolean
  readonly marker?: 'commit' | 'abort'
  /** Only in batches of the metadata log that set the voters. */
  readonly voters?: readonly VoterKey[] | undefined
}

const TWO_32 = 2 ** 32
/** The fingerprint contains the timestamp modulo this number, so that it stays below 2^53. */
const TIMES = 2 ** 20

export function fingerprintAt(buffer: Buffer, position: number): number {
  return (Math.max(0, baseTimestamp(buffer, position)) % TIMES) * TWO_32 + crc(buffer, position)
}

export function rowAt(buffer: Buffer, position: number): Row {
  return {
    base: baseOffset(buffer, position),
    last: lastOffset(buffer, position),
    epoch: partitionLeaderEpoch(buffer, position),
    crc: crc(buffer, position),
    fingerprint: fingerprintAt(buffer, position),
    count: recordCount(buffer, position),
    producerId: producerId(buffer, position),
    producerEpoch: producerEpoch(buffer, position),
    sequence: baseSequence(buffer, position),
    isControl: isControl(buffer, position),
    bytes: sizeInBytes(buffer, position),
    maxTimestamp: maxTimestamp(buffer, position)
  }
}

/** Like `rowAt`, with the fields for transactions and voters. Needs the whole batch, not only its header. */
export function wholeRowAt(buffer: Buffer, position: number): Row {
  const row = rowAt(buffer, position)
  if (!isTransactional(buffer, position)) return row.isControl ? { ...row, voters: votersAt(buffer, position) } : row
  if (!row.isControl) return { ...row, isTransactional: true }
  return { ...row, isTransactional: true, marker: readMarker(buffer, position)?.commits ? 'commit' : 'abort' }
}

/** All batches that were seen in any log of one partition, by epoch and base offset. */
export class Rows {
  readonly #name: string
  readonly #byEpoch = new Map<LeaderEpoch, Map<Offset, Row>>()

  constructor(name: string) {
    this.#name = name
  }

  /** Returns the shared object for this batch. Throws if a different batch with the same epoch and offset is known. */
  intern(row: Row): Row {
    let byBase = this.#byEpoch.get(row.epoch)
    if (byBase === undefined) {
      byBase = new Map()
      this.#byEpoch.set(row.epoch, byBase)
    }
    const known = byBase.get(row.base)
    if (known === undefined) {
      byBase.set(row.base, row)
      return row
    }
    demand(
      known.fingerprint === row.fingerprint && known.last === row.last,
      'one-batch',
      () => `${this.#name}: epoch ${row.epoch}, offset ${row.base} held ${shown(known)}, and later ${shown(row)}`
    )
    return known
  }
}

export function shown(row: Row): string {
  const by = row.producerId < 0 ? '' : ` of producer ${row.producerId} at sequence ${row.sequence}`
  return `${row.count} records ${row.base}-${row.last}${by} (epoch ${row.epoch}, crc ${row.crc.toString(16)})`
}

/** Returns the index of the row that contains `offset`, or of the first row after `offset`. */
export function rowIndexOf(rows: readonly Row[], offset: Offset): number {
  return firstIndexNotBefore(rows.length, index => rows[index]!.last < offset)
}

export function isSame(found: Row, row: Row | undefined): boolean {
  return found.base === row?.base && found.epoch === row.epoch && found.fingerprint === row.fingerprint
}
