// Sets of partitions or tasks, an index of their owners, and the next step of a member towards its target.

/** Partitions of a topic, or tasks of a subtopology, in the form used in records and messages. */
export type Entry = ({ readonly topicId: string } | { readonly subtopologyId: string }) & {
  readonly partitions: readonly number[]
  readonly assignmentEpochs?: readonly number[] | null
}

/** Topic id or subtopology id -> partition -> the member epoch in which it was assigned. */
export type Owned = Map<string, Map<number, number>>

const idOf = (entry: Entry): string => ('topicId' in entry ? entry.topicId : entry.subtopologyId)

/** Converts entries to a map. `epoch` is the assignment epoch for entries that have no `assignmentEpochs`. */
export function ownedOf(entries: readonly Entry[], epoch = 0): Owned {
  const owned: Owned = new Map()
  for (const entry of entries) {
    const id = idOf(entry)
    for (const [i, partition] of entry.partitions.entries())
      put(owned, id, partition, entry.assignmentEpochs?.[i] ?? epoch)
  }
  return owned
}

/** The result is sorted, so equal sets give equal records. */
export function entriesOf<K extends 'topicId' | 'subtopologyId'>(owned: Owned, key: K) {
  return [...owned.keys()].sort().map(id => {
    const epochs = owned.get(id) as Map<number, number>
    const partitions = [...epochs.keys()].sort((a, b) => a - b)
    const entry = { [key]: id, partitions, assignmentEpochs: partitions.map(each => epochs.get(each)) }
    return entry as Record<K, string> & { partitions: number[]; assignmentEpochs: number[] }
  })
}

export function put<V>(map: Map<string, Map<number, V>>, id: string, partition: number, value: V): void {
  const partitions = map.get(id)
  if (partitions) partitions.set(partition, value)
  else map.set(id, new Map([[partition, value]]))
}

/** Whether a member may still use one of these partitions. `reported` is null if the member has not said what it owns. */
export function mayOwnAny(reported: readonly Entry[] | null, of: Owned): boolean {
  if (reported === null) return of.size > 0
  return reported.some(entry => entry.partitions.some(each => of.get(idOf(entry))?.has(each)))
}

export function ownsOnly(reported: readonly Entry[] | null, assigned: readonly Entry[]): boolean {
  const allowed = ownedOf(assigned)
  return reported?.every(entry => entry.partitions.every(each => allowed.get(idOf(entry))?.has(each))) ?? false
}

export interface Step {
  /** The member's current partitions, split into those that it keeps and those that it must revoke. */
  readonly kept: Owned
  readonly revoked: Owned
  /** The partitions that the member keeps, plus the partitions of its target that no other member has. */
  readonly reached: Owned
  /** True if another member still has a partition of this member's target. */
  readonly isWaiting: boolean
}

export function stepTowards(held: Owned, target: Owned, isFree: (id: string, partition: number) => boolean): Step {
  const step = { kept: new Map(), revoked: new Map(), reached: new Map(), isWaiting: false }
  for (const [id, epochs] of held) {
    for (const [partition, epoch] of epochs)
      put(target.get(id)?.has(partition) ? step.kept : step.revoked, id, partition, epoch)
  }
  for (const [id, epochs] of target) {
    for (const [partition, epoch] of epochs) {
      const since = held.get(id)?.get(partition)
      if (since !== undefined || isFree(id, partition)) put(step.reached, id, partition, since ?? epoch)
      else step.isWaiting = true
    }
  }
  return step
}

interface Owner {
  readonly memberId: string
  /** The member epoch in which the member got the partition. */
  readonly since: number
}

/** The members that have each partition or task, including members that are still revoking that partition or task. */
export class Owners {
  readonly #owners = new Map<string, Map<number, readonly Owner[]>>()

  of(id: string, partition: number): readonly Owner[] {
    return this.#owners.get(id)?.get(partition) ?? []
  }

  since(memberId: string, id: string, partition: number): number | undefined {
    return this.of(id, partition).find(owner => owner.memberId === memberId)?.since
  }

  isFreeFor(memberId: string, id: string, partition: number): boolean {
    return this.of(id, partition).every(owner => owner.memberId === memberId)
  }

  /** `epoch` is the assignment epoch for entries that have no `assignmentEpochs`. */
  add(memberId: string, entries: readonly Entry[], epoch: number): void {
    for (const entry of entries) {
      const id = idOf(entry)
      for (const [i, partition] of entry.partitions.entries()) {
        const owner = { memberId, since: entry.assignmentEpochs?.[i] ?? epoch }
        put(this.#owners, id, partition, [...this.of(id, partition), owner])
      }
    }
  }

  remove(memberId: string, entries: readonly Entry[]): void {
    for (const entry of entries) {
      const id = idOf(entry)
      const partitions = this.#owners.get(id)
      for (const partition of entry.partitions) {
        const others = this.of(id, partition).filter(owner => owner.memberId !== memberId)
        if (others.length > 0) partitions?.set(partition, others)
        else partitions?.delete(partition)
      }
      if (partitions?.size === 0) this.#owners.delete(id)
    }
  }
}
