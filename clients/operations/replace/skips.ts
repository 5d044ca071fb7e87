// Takes a group past the records that it has read in the present topic, although it has yet to read earlier ones. A share
// group stores that range as finished. A consumer group has only one offset, so the brokers hold the range back until the
// group has reached it and is moved to its end. If any of this fails, the group repeats the range.
import type { PartitionRange } from '../../../protocol/calls/replacement.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { listed } from '../../../protocol/listing.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { pause } from '../../cluster/pause.ts'
import { committedOffsets } from '../requests/groups.ts'
import { hasRecords } from '../requests/reader.ts'
import type { Remote } from '../requests/remote.ts'
import type { Watch } from '../store/jobs.ts'
import { setOffsets } from '../store/restore.ts'
import type { Moved } from './groups.ts'
import { committedIn, GROUPS_AT_ONCE } from './readers.ts'
import type { Requests } from './requests.ts'

/** Other consumers that reach a hold wait as long. */
export const SKIP_WITHIN_MS = 60_000
/** By then, a removed member has sent a heartbeat, or sends one before its next fetch. */
const REJOIN_MS = 15_000
const POLL_MS = 100

export interface SkipParts {
  readonly remote: Remote
  readonly requests: Requests
  readonly name: string
  readonly stagedId: Uuid
  readonly watch: Watch
}

/** A hold begins where every waiting group has read what it missed. It ends where the next group continues, not right
 *  after its beginning, because a consumer gets a whole batch. */
function holdsFor(waiting: readonly Moved[], all: readonly Moved[]): PartitionRange[] {
  const byPartition = groupedBy(
    waiting.flatMap(each => each.finished),
    each => each.partition
  )
  return Array.from(byPartition, ([partition, ranges]) => {
    const from = Math.max(...ranges.map(each => each.from))
    const positions = [...ranges.map(each => each.to), ...all.map(each => each.offsets[partition] ?? 0)]
    return { partition, from, to: Math.min(...positions.filter(each => each > from)) }
  })
}

export class Skips {
  /** The groups that will repeat their finished ranges, as things stand. */
  readonly repeating: Set<Moved>
  readonly #o: SkipParts
  readonly #all: readonly Moved[]
  #holds: readonly PartitionRange[] = []

  constructor(o: SkipParts, moved: readonly Moved[]) {
    this.#o = o
    this.#all = moved
    this.repeating = new Set(moved.filter(each => each.finished.length > 0))
  }

  get #waiting(): Moved[] {
    return [...this.repeating].filter(each => each.type !== 'share' && each.isRunning)
  }

  /** A failure only makes groups repeat records, so it does not stop the replacement. */
  async beforeRename(): Promise<void> {
    const { requests, stagedId } = this.#o
    for (const each of [...this.repeating].filter(moved => moved.type === 'share')) {
      const sent = requests.send('finish', stagedId, { groupId: each.group, ranges: each.finished })
      await sent.then(() => this.repeating.delete(each), ignoreFailure)
    }
    this.#holds = holdsFor(this.#waiting, this.#all)
    if (this.#holds.length > 0) await this.#hold().catch(ignoreFailure)
  }

  async afterRename(): Promise<void> {
    if (this.#holds.length === 0) return
    const groups = listed(this.#waiting.map(each => each.group))
    this.#o.watch.onWait?.(`the topic is replaced; waiting for these groups to read the recovered records: ${groups}`)
    await this.#moveAll().catch(ignoreFailure)
    this.#holds = []
    await this.#hold().catch(ignoreFailure)
  }

  async #moveAll(): Promise<void> {
    const { signal } = this.#o.watch
    const limitMs = performance.now() + SKIP_WITHIN_MS
    for (let endMs = limitMs; performance.now() < endMs && !signal?.aborted; await pause(POLL_MS)) {
      if (!(await this.#hold())) continue
      const waiting = this.#waiting
      if (waiting.length === 0) return
      await severalAtOnce(GROUPS_AT_ONCE, waiting, each => this.#moveIfArrived(each))
      if (this.#waiting.length === waiting.length) continue
      endMs = Math.max(this.#waiting.length > 0 ? limitMs : 0, performance.now() + REJOIN_MS)
    }
  }

  /** Returns whether the committed offsets show what the consumers do. */
  async #hold(): Promise<boolean> {
    const { requests, stagedId } = this.#o
    return (await requests.send('hold', stagedId, { ranges: this.#holds })).isSettled
  }

  async #moveIfArrived(moved: Moved): Promise<void> {
    const { remote, name: topic } = this.#o
    const committed = committedIn(topic, await committedOffsets(remote, moved.group))
    const offsets = []
    for (const { partition, from, to } of moved.finished) {
      const { offset = 0, metadata } = committed.get(partition) ?? {}
      if (await hasRecords(remote, { topic, partition, from: offset, to: from })) return
      if (offset < to) offsets.push({ topic, partition, offset: to, metadata: metadata ?? '' })
    }
    await setOffsets(remote, { groupId: moved.group, isShare: false, offsets })
    this.repeating.delete(moved)
  }
}
