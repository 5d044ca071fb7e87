// Gives the groups that read the present topic their offsets in the staged topic. The rename takes these along.
import { stagedName } from '../../../protocol/cluster/replacement.ts'
import type { Offset } from '../../../protocol/types.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import { listedGroups, type Position, positionsOf } from '../../remote/groups.ts'
import { readSpans } from '../../remote/reader.ts'
import type { Remote } from '../../remote/remote.ts'
import { plural } from '../quantities.ts'
import { setOffsets } from '../store/restore.ts'
import type { RecordCopy } from './copy.ts'
import { continuationOf } from './positions.ts'
import type { CopyRange } from './requests.ts'

const GROUPS_AT_ONCE = 16

interface Reader {
  readonly group: string
  readonly type: 'share' | 'classic'
}

type Committed = ReadonlyMap<number, Position & { readonly metadata?: string | null }>

export class GroupMoves {
  readonly #remote: Remote
  readonly #name: string
  readonly #range: CopyRange
  readonly #copy: RecordCopy
  readonly #hasRecords = new Map<string, Promise<boolean>>()
  #readers: readonly Reader[] = []

  constructor(remote: Remote, name: string, range: CopyRange, copy: RecordCopy) {
    this.#remote = remote
    this.#name = name
    this.#range = range
    this.#copy = copy
  }

  /** Does the slow part of `move`, and fails for a missing permission, before producers have to wait. */
  async prepare(): Promise<void> {
    const names = [this.#name, stagedName(this.#name)]
    const all = await listedGroups(this.#remote)
    this.#readers = all
      .filter(({ committed }) => committed.some(each => names.includes(each.topic)))
      .map(({ group, type }) => ({ group, type: type === 'share' ? type : 'classic' }))
    await this.move()
  }

  /** Returns a note for each group that reads records again. */
  async move(): Promise<string[]> {
    return (await severalAtOnce(GROUPS_AT_ONCE, this.#readers, reader => this.#moveOne(reader))).flat()
  }

  async #moveOne(reader: Reader): Promise<string[]> {
    const { bases, sharedEnds } = this.#range
    const topic = stagedName(this.#name)
    const positions = await positionsOf(this.#remote, reader)
    const committedIn = (name: string): Committed =>
      new Map(positions.filter(each => each.topic === name && each.offset >= 0).map(each => [each.partition, each]))
    const present = committedIn(this.#name)
    const staged = committedIn(topic)
    // A group that knows only a topic that was created in between does not begin to read the history.
    const readsHistory = staged.size > 0 || sharedEnds !== null
    const offsets = []
    let repeatedCount = 0
    for (const [partition, base] of bases.entries()) {
      const before = staged.get(partition)
      const same = sharedEnds && present.get(partition)
      const { offset, repeated } = continuationOf({
        base,
        firstUnread: this.#copy.firstUnread(partition, source => present.get(source)?.offset ?? 0),
        staged: before?.offset,
        isBehind: !same && readsHistory && (await this.#hasRecordsFrom(partition, before?.offset ?? 0)),
        shared: same ? { offset: same.offset, end: sharedEnds[partition] ?? 0 } : null
      })
      repeatedCount += repeated
      const metadata = (same ?? before)?.metadata ?? ''
      if (offset !== undefined && offset !== before?.offset) offsets.push({ topic, partition, offset, metadata })
    }
    await setOffsets(this.#remote, { groupId: reader.group, isShare: reader.type === 'share', offsets })
    if (repeatedCount === 0) return []
    const again = `it reads these, and then ${plural(repeatedCount, 'later record')} a second time`
    return [`group ${reader.group} had not committed all recovered records; ${again}`]
  }

  /** Markers and aborted records may lie between a group's offset and the end. */
  #hasRecordsFrom(partition: number, from: Offset): Promise<boolean> {
    const key = `${partition} ${from}`
    const span = { topic: stagedName(this.#name), partition, from, to: this.#range.bases[partition] ?? 0 }
    const find = async (): Promise<boolean> => {
      for await (const _ of readSpans(this.#remote, [span], { isolation: 'read_committed' })) return true
      return false
    }
    if (!this.#hasRecords.has(key)) this.#hasRecords.set(key, find())
    return this.#hasRecords.get(key)!
  }
}
