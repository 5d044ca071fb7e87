// Finds the records that dead letters refer to. A queue's dead letter has no copy of its record unless the group asks for one.
import { ErrorCode } from '../../protocol/errors.ts'
import { groupedBy } from '../../protocol/grouped.ts'
import type { LogRecord } from '../../protocol/records/records.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import type { Bounds } from './ranges.ts'
import { type DeadLetter, originalHeaders } from './records/dead-letter.ts'
import { boundsOf } from './requests/places.ts'
import { readSpans } from './requests/reader.ts'
import { type Remote, ResponseError } from './requests/remote.ts'
import { keyOf } from './requests/topics.ts'

export interface Recovered {
  readonly letter: DeadLetter
  /** Null if the record cannot be sent back. */
  readonly content: LogRecord | null
  /** True if the content was taken from the copy in the dead letter. */
  readonly isCopy: boolean
}

/** Offsets that are at most this far apart are read in one pass, together with the records between them. */
const NEAR_OFFSETS = 200

/** Yields each of `letters` once, with the content of its original record. No two letters may refer to the same record.
 *  `groupPartitions` has the keys of the partitions that the group reads. A letter that names any other partition gets
 *  no content, because any producer can forge a dead letter. */
export async function* recover(
  remote: Remote,
  letters: readonly DeadLetter[],
  groupPartitions: ReadonlySet<string>
): AsyncGenerator<Recovered, void, undefined> {
  for (const [key, ofPartition] of groupedBy(letters, keyOf)) {
    if (groupPartitions.has(key)) {
      yield* recoverIn(remote, ofPartition[0], ofPartition)
    } else {
      await checkNotHidden(remote, ofPartition[0].topic)
      for (const letter of ofPartition) yield { letter, content: null, isCopy: false }
    }
  }
}

/** Throws if the topic is hidden from this user. Otherwise the topic would look deleted, and the redrive would skip its
 *  dead letters. */
async function checkNotHidden(remote: Remote, topic: string): Promise<void> {
  const errorCode = (await remote.metadata([topic])).topics[0]?.errorCode
  if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    throw new ResponseError(errorCode, `topic ${topic}`, null, 'READ')
}

async function* recoverIn(
  remote: Remote,
  { topic, partition }: TopicPartition,
  letters: readonly DeadLetter[]
): AsyncGenerator<Recovered, void, undefined> {
  const [{ start, end }] = (await boundsOf(remote, [{ topic, partition }])) as [Bounds]
  const left = new Map(letters.map(each => [each.offset, each]))
  for (const range of rangesOf([...left.keys()].filter(offset => offset >= start && offset < end))) {
    const reading = readSpans(remote, [{ topic, partition, ...range }], { isolation: 'read_uncommitted' })
    for await (const { records } of reading) {
      for (const record of records) {
        const letter = left.get(record.offset)
        if (letter === undefined || differsFromCopy(record, letter.record)) continue
        left.delete(record.offset)
        yield { letter, content: record, isCopy: false }
      }
    }
  }
  for (const letter of left.values()) {
    const isCopy = hasCopy(letter.record)
    yield { letter, content: isCopy ? { ...letter.record, headers: originalHeaders(letter) } : null, isCopy }
  }
}

const hasCopy = ({ key, value }: LogRecord): boolean => key !== null || value !== null

/** True if the record differs from the copy in its dead letter. This detects a topic that was deleted and recreated,
 *  and now has other records at the same offsets. */
function differsFromCopy(record: LogRecord, letter: LogRecord): boolean {
  const equal = (a: Buffer | null, b: Buffer | null): boolean => (a === null || b === null ? a === b : a.equals(b))
  return hasCopy(letter) && !(equal(record.key, letter.key) && equal(record.value, letter.value))
}

function rangesOf(offsets: readonly number[]): readonly { from: number; to: number }[] {
  const ranges: { from: number; to: number }[] = []
  for (const offset of offsets.toSorted((a, b) => a - b)) {
    const last = ranges.at(-1)
    if (last !== undefined && offset - last.to < NEAR_OFFSETS) last.to = offset + 1
    else ranges.push({ from: offset, to: offset + 1 })
  }
  return ranges
}
