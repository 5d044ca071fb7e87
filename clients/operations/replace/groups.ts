// Gives the groups that read the present topic their offsets in the staged topic. The rename takes these along.
import { type PartitionRange, stagedName } from '../../../protocol/calls/replacement.ts'
import type { Offset } from '../../../protocol/types.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { positionsOf } from '../requests/groups.ts'
import { hasRecords } from '../requests/reader.ts'
import type { Remote } from '../requests/remote.ts'
import { setOffsets } from '../store/restore.ts'
import type { RecordCopy } from './copy.ts'
import { type Continuation, continuationOf, possiblyMissed } from './positions.ts'
import { committedIn, GROUPS_AT_ONCE, type Reader, type Resumptions, readersOf } from './readers.ts'
import type { CopyRange } from './requests.ts'

export interface Moved extends Pick<Reader, 'group' | 'type' | 'isRunning'> {
  /** By partition. */
  readonly offsets: readonly (Offset | undefined)[]
  /** See `Continuation`. */
  readonly finished: readonly PartitionRange[]
}

export interface MoveParts {
  readonly remote: Remote
  readonly name: string
  readonly range: CopyRange
  readonly copy: RecordCopy
  readonly stagedStarts: readonly Offset[]
  readonly resumptions: Resumptions
}

export class GroupMoves {
  readonly #o: MoveParts
  readonly #hasRecords = new Map<string, Promise<boolean>>()
  #readers: readonly Reader[] = []

  constructor(o: MoveParts) {
    this.#o = o
  }

  /** Does the slow part of `move`, and fails for a missing permission, before producers have to wait. */
  async prepare(): Promise<void> {
    this.#readers = await readersOf(this.#o.remote, this.#o.name)
    await this.move()
  }

  move(): Promise<Moved[]> {
    return severalAtOnce(GROUPS_AT_ONCE, this.#readers, reader => this.#moveOne(reader))
  }

  async #moveOne(listed: Reader): Promise<Moved> {
    const { remote, name, range } = this.#o
    const topic = stagedName(name)
    const positions = await positionsOf(remote, listed)
    const reader = { ...listed, present: committedIn(name, positions), recovered: committedIn(topic, positions) }
    const all: (Continuation | null)[] = []
    for (const partition of range.bases.keys()) all.push(await this.#continuationIn(partition, reader))
    const offsets = all.flatMap((each, partition) => {
      const before = reader.recovered.get(partition)
      const metadata = ((range.sharedEnds && reader.present.get(partition)) ?? before)?.metadata ?? ''
      return each === null || each.offset === before?.offset ? [] : { topic, partition, offset: each.offset, metadata }
    })
    await setOffsets(remote, { groupId: reader.group, isShare: reader.type === 'share', offsets })
    return {
      ...reader,
      offsets: all.map(each => each?.offset),
      finished: all.flatMap((each, partition) => (each?.finished ? { partition, ...each.finished } : []))
    }
  }

  /** Null if the group's reset policy applies. */
  async #continuationIn(partition: number, reader: Reader): Promise<Continuation | null> {
    const { range, copy, stagedStarts } = this.#o
    const { recovered, present } = reader
    if (range.sharedEnds !== null && present.has(partition)) return this.#afterSnapshot(partition, reader)
    const current = copy.firstUnread(partition, source => present.get(source)?.offset ?? 0)
    // A group that knows only a topic that was created in between does not begin to read the history.
    const readsHistory = recovered.size > 0 || range.sharedEnds !== null
    const from = Math.max(recovered.get(partition)?.offset ?? 0, stagedStarts[partition] ?? 0)
    if (!readsHistory || !(await this.#hasRecordsFrom(partition, from))) return continuationOf(current, null)
    return recovered.has(partition) ? continuationOf(current, { from, to: range.bases[partition]! }) : null
  }

  #afterSnapshot(partition: number, { group, recovered, present }: Reader): Continuation {
    const { range, copy, stagedStarts, resumptions } = this.#o
    const inStaged = (offset: Offset): Offset =>
      offset < (range.sharedEnds?.[partition] ?? 0) ? offset : copy.firstUnread(partition, () => offset)
    const { offset } = present.get(partition)!
    const missed = possiblyMissed({
      certain: recovered.get(partition)?.offset ?? offset,
      recoveredStart: stagedStarts[partition] ?? 0,
      presentStart: range.trim?.starts[partition] ?? 0,
      resumed: resumptions.get(group)?.get(partition) ?? offset
    })
    return continuationOf(inStaged(offset), missed && { from: missed.from, to: inStaged(missed.to) })
  }

  /** Markers and aborted records may lie between a group's offset and the end. */
  #hasRecordsFrom(partition: number, from: Offset): Promise<boolean> {
    const { remote, name, range } = this.#o
    const key = `${partition} ${from}`
    const span = { topic: stagedName(name), partition, from, to: range.bases[partition] ?? 0 }
    if (!this.#hasRecords.has(key)) this.#hasRecords.set(key, hasRecords(remote, span))
    return this.#hasRecords.get(key)!
  }
}
