// The records and topics that a cluster has acknowledged, and what it owes for each after a disk was wiped or restored.
// Each has a unique mark as its value or name, by which it is also found on a disk, in a file of any format.
import type { BrokerId, Offset } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'

/** 'in the cluster': clients can read it. 'on a disk': it may have been set aside instead. 'nothing': it may be gone. */
export type Debt = 'in the cluster' | 'on a disk' | 'nothing'

export interface Entry {
  readonly mark: string
  /** The name of a record's partition, or null for a topic. */
  readonly partition: string | null
  /** The offset of a record, or the id of a topic. */
  readonly place: Offset | string
  readonly acknowledgedBy: BrokerId
  debt: Debt
}

/** What the other machines had when a disk was damaged. */
export interface Survivors {
  /** The intact machines that have the entry on their disks. */
  holdersOf(entry: Entry): readonly BrokerId[]
  /** True if the damaged disk was allowed to be the only one with the entry. */
  isExposed(entry: Entry): boolean
  /** True if the machine starts so long after a restored one that the cluster does not wait for it. */
  isLate(id: BrokerId): boolean
}

export interface Found {
  /** The place of each mark that clients can read. */
  readonly inCluster: ReadonlyMap<string, Entry['place']>
  readonly onDisks: ReadonlySet<string>
}

const MARK_BEGIN = 'entry-'
const MARK_END = '-mark'
const MARK = new RegExp(`^${MARK_BEGIN}\\d+${MARK_END}`)
const MARK_BYTES_MAX = 24

export function* marksIn(bytes: Buffer): Generator<string> {
  for (let at = bytes.indexOf(MARK_BEGIN); at >= 0; at = bytes.indexOf(MARK_BEGIN, at + 1)) {
    const found = MARK.exec(bytes.toString('latin1', at, at + MARK_BYTES_MAX))
    if (found !== null) yield found[0]
  }
}

export class LifeLedger {
  readonly counts = { ackedRecords: 0, lostWithOnlyCopy: 0, setAside: 0 }
  #entries: Entry[] = []
  #marks = 0

  newMark(): string {
    return `${MARK_BEGIN}${this.#marks++}${MARK_END}`
  }

  add(entry: Entry): void {
    this.#entries.push(entry)
    if (entry.partition !== null) this.counts.ackedRecords++
  }

  /** Lowers the debts that one damaged disk can excuse. */
  excuse(survivors: Survivors): void {
    for (const entry of this.#entries) {
      const holders = survivors.holdersOf(entry)
      if (holders.length === 0 && survivors.isExposed(entry)) entry.debt = 'nothing'
      else if (holders.length > 0 && holders.every(id => survivors.isLate(id))) entry.debt = 'on a disk'
    }
  }

  /** The operator has erased what this node has acknowledged alone. */
  discard(id: BrokerId): void {
    for (const entry of this.#entries)
      if (entry.acknowledgedBy === id && entry.debt === 'on a disk') entry.debt = 'nothing'
  }

  /** Begins an audit of the entries so far, and returns the function that completes it with what was found afterwards.
   *  An excused entry that is in the cluster is owed in full again, and one that is not is forgotten. The records of
   *  the `postponed` partitions are left to a later audit. */
  beginAudit(postponed: readonly string[]): (found: Found) => void {
    const audited = this.#entries.filter(({ partition }) => partition === null || !postponed.includes(partition))
    return found => {
      const missing = new Set(audited.filter(each => found.inCluster.get(each.mark) !== each.place))
      this.#checkMissing([...missing], found)
      for (const entry of audited) entry.debt = 'in the cluster'
      this.#entries = this.#entries.filter(each => !missing.has(each))
    }
  }

  #checkMissing(missing: readonly Entry[], { onDisks }: Found): void {
    const owed = missing.filter(each => each.debt === 'in the cluster')
    demand(owed.length === 0, 'outlives-one-disk', () => {
      const kept = owed.filter(each => onDisks.has(each.mark)).length
      return `the cluster lacks ${shown(owed)}; ${kept} of them are still on a disk`
    })
    const gone = missing.filter(each => !onDisks.has(each.mark))
    const erased = gone.filter(each => each.debt === 'on a disk')
    demand(erased.length === 0, 'set-aside', () => `no disk has ${shown(erased)}`)
    this.counts.lostWithOnlyCopy += gone.length
    this.counts.setAside += missing.length - gone.length
  }
}

function shown(entries: readonly Entry[]): string {
  const { mark, partition, place, acknowledgedBy } = entries[0]!
  const first = partition === null ? `the topic ${mark}` : `${mark} at offset ${place} of ${partition}`
  return `${entries.length} acknowledged records or topics, first ${first}, acknowledged by node ${acknowledgedBy}`
}
