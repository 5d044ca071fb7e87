// The offset commits of open transactions in one partition of __consumer_offsets. Each offset takes effect with its
// transaction's commit marker, unless the group's current offset comes from a later record in the log
// (OffsetMetadataManager.replayEndTransactionMarker). Compaction also keeps the later record, so replaying a compacted
// log gives the same offsets.
import { type GroupMemory, pendingBytes } from './memory.ts'
import type { OffsetRecord } from './records.ts'

interface Pending {
  readonly producerId: number
  readonly record: OffsetRecord
  /** True if a later commit for the same partition has taken effect. */
  readonly isReplaced: boolean
}

type Place = Pick<OffsetRecord, 'group' | 'topic' | 'partition'>
/** Receives a function that reverts one change. */
export type OnChange = (revert: () => void) => void

const NONE: readonly Pending[] = []

export class PendingOffsets {
  /** The pending offsets for each group and partition, in log order. Each producer has at most one offset in each
   *  list. */
  readonly #byKey = new Map<string, readonly Pending[]>()
  readonly #keysOfProducer = new Map<number, Set<string>>()
  readonly #keysOfGroup = new Map<string, Set<string>>()
  readonly #memory: GroupMemory

  constructor(memory: GroupMemory) {
    this.#memory = memory
  }

  get isEmpty(): boolean {
    return this.#byKey.size === 0
  }

  has(place: Place): boolean {
    return !this.isEmpty && this.#byKey.has(keyOf(place))
  }

  hasGroup(group: string): boolean {
    return this.#keysOfGroup.has(group)
  }

  groupIds(): Iterable<string> {
    return this.#keysOfGroup.keys()
  }

  /** The newest pending offset for each partition in the group. */
  *of(group: string): Iterable<OffsetRecord> {
    for (const key of this.#keysOfGroup.get(group) ?? []) yield this.#at(key).at(-1)!.record
  }

  add(producerId: number, record: OffsetRecord, onChange: OnChange): void {
    const key = keyOf(record)
    const others = this.#at(key).filter(each => each.producerId !== producerId)
    this.#change(key, [...others, { producerId, record, isReplaced: false }], onChange)
  }

  /**
   * Called for a non-transactional commit or a tombstone. A commit supersedes the pending offsets of the same
   * partition; a tombstone removes them.
   */
  replaceBy(record: OffsetRecord, onChange: OnChange): void {
    if (!this.has(record)) return
    const key = keyOf(record)
    this.#change(key, record.value === null ? NONE : this.#at(key).map(replaced), onChange)
  }

  /** Removes the offsets of a producer, and returns those that take effect. */
  end(producerId: number, commits: boolean, onChange: OnChange): OffsetRecord[] {
    const effective: OffsetRecord[] = []
    for (const key of [...(this.#keysOfProducer.get(producerId) ?? [])]) {
      const all = this.#at(key)
      const index = all.findIndex(each => each.producerId === producerId)
      const { record, isReplaced } = all[index]!
      if (commits && !isReplaced) effective.push(record)
      const earlier = all.slice(0, index)
      this.#change(key, [...(commits ? earlier.map(replaced) : earlier), ...all.slice(index + 1)], onChange)
    }
    return effective
  }

  clear(): void {
    this.#byKey.clear()
    this.#keysOfProducer.clear()
    this.#keysOfGroup.clear()
  }

  #at(key: string): readonly Pending[] {
    return this.#byKey.get(key) ?? NONE
  }

  #change(key: string, all: readonly Pending[], onChange: OnChange): void {
    const before = this.#at(key)
    this.#set(key, all)
    onChange(() => this.#set(key, before))
  }

  #set(key: string, all: readonly Pending[]): void {
    for (const { producerId, record } of this.#at(key)) {
      removeKey(this.#keysOfProducer, producerId, key)
      removeKey(this.#keysOfGroup, record.group, key)
      this.#memory.add(record.group, -pendingBytes(record))
    }
    for (const { producerId, record } of all) {
      addKey(this.#keysOfProducer, producerId, key)
      addKey(this.#keysOfGroup, record.group, key)
      this.#memory.add(record.group, pendingBytes(record))
    }
    if (all.length === 0) this.#byKey.delete(key)
    else this.#byKey.set(key, all)
  }
}

/** A topic name contains no space, so keys are unique. */
function keyOf({ group, topic, partition }: Place): string {
  return `${partition} ${topic} ${group}`
}

function replaced(pending: Pending): Pending {
  return { ...pending, isReplaced: true }
}

function addKey<T>(index: Map<T, Set<string>>, owner: T, key: string): void {
  index.set(owner, (index.get(owner) ?? new Set<string>()).add(key))
}

function removeKey<T>(index: Map<T, Set<string>>, owner: T, key: string): void {
  const keys = index.get(owner)
  if (keys?.delete(key) && keys.size === 0) index.delete(owner)
}
