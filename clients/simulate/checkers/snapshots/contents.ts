// What consumers with read_committed would find after the restore of a snapshot, in the first partition of each topic.
import { readMarker } from '../../../../protocol/cluster/marker.ts'
import { isControl, isTransactional, producerId } from '../../../../protocol/records/batch.ts'
import { decodeRecords, type LogRecord } from '../../../../protocol/records/records.ts'
import type { Offset } from '../../../../protocol/types.ts'
import type { StoredSnapshot } from './stored-snapshot.ts'

export interface TextRecord {
  readonly offset: Offset
  readonly key: string
  readonly value: string | null
}

export function textRecordOf({ offset, key, value }: LogRecord): TextRecord {
  return { offset, key: String(key), value: value === null ? null : String(value) }
}

/** The last value of each key that is not deleted. */
export function tableOf(records: readonly Omit<TextRecord, 'offset'>[]): string[] {
  const table = new Map(records.map(each => [each.key, each.value]))
  return [...table].flatMap(([key, value]) => (value === null ? [] : `${key}=${value}`)).sort()
}

export class Contents {
  readonly snapshot: StoredSnapshot
  readonly #records = new Map<string, TextRecord[]>()

  constructor(snapshot: StoredSnapshot) {
    this.snapshot = snapshot
    for (const [name, log] of snapshot.logs) {
      const records = committedIn(log.batches()).filter(each => each.offset >= log.startOffset)
      this.#records.set(name, records)
    }
  }

  startOf(topic: string): Offset {
    return this.snapshot.logs.get(`${topic}-0`)?.startOffset ?? 0
  }

  recordsOf(topic: string): readonly TextRecord[] {
    return this.#records.get(`${topic}-0`) ?? []
  }

  /** For a group that reads one partition. */
  offsetOf(groupId: string): Offset {
    return this.snapshot.groups.find(each => each.groupId === groupId)?.topics[0]?.offsets[0]?.[1] ?? 0
  }
}

function committedIn(batches: readonly Buffer[]): TextRecord[] {
  const commitsNext = new Map<number, boolean>()
  const committed = batches.toReversed().filter(batch => {
    if (!isControl(batch, 0)) return !isTransactional(batch, 0) || commitsNext.get(producerId(batch, 0))
    commitsNext.set(producerId(batch, 0), readMarker(batch, 0)?.commits ?? false)
    return false
  })
  return committed.reverse().flatMap(batch => Array.from(decodeRecords(batch, 0), textRecordOf))
}
