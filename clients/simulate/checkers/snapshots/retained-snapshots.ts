// Follows each snapshot from the request that writes it to its deletion. Meanwhile the store must have all that it needs.
import type { SnapshotName } from '../../../../broker/features/backup/stored/snapshots.ts'
import { StoredSnapshot } from './stored-snapshot.ts'

const SNAPSHOT_KEY = /^cuts\/(\d+)-([\w-]+)\/(\d+)-(\d+)\.cut$/
/** The history keeps two snapshots at least. So it may have passed one that the store writes after two later ones. */
const SNAPSHOTS_KEPT = 2

export function isLater(one: SnapshotName, other: SnapshotName): boolean {
  return (one.generation - other.generation || one.number - other.number) > 0
}

export class RetainedSnapshots {
  /** All that the store has ever had. */
  readonly written: SnapshotName[] = []
  onDeleted: (snapshot: StoredSnapshot) => void = () => {}
  readonly #objects: ReadonlyMap<string, Buffer>
  readonly #sent = new Map<string, { readonly name: SnapshotName; onWritten(snapshot: StoredSnapshot): void }>()
  readonly #kept = new Set<StoredSnapshot>()
  #objectCount = 0

  constructor(objects: ReadonlyMap<string, Buffer>) {
    this.#objects = objects
  }

  /** A pack that no kept snapshot needs. */
  get sparePack(): string | undefined {
    const kept = [...this.#kept]
    return [...this.#objects.keys()].find(
      key => key.endsWith('.pack') && !kept.some(snapshot => snapshot.needs.has(key))
    )
  }

  /** Called for each object that a broker sends. */
  sent(key: string, onWritten: (snapshot: StoredSnapshot) => void = () => {}): void {
    const [, generation, writer, number, takenMs] = SNAPSHOT_KEY.exec(key) ?? []
    if (writer === undefined) return
    const name = { generation: Number(generation), writer, number: Number(number), takenMs: Number(takenMs) }
    this.#sent.set(key, { name, onWritten })
  }

  /** Called after every event. */
  look(): void {
    const change = this.#objects.size - this.#objectCount
    this.#objectCount = this.#objects.size
    if (change > 0) this.#findWritten()
    if (change < 0) this.#checkKept()
  }

  #findWritten(): void {
    for (const [key, { name, onWritten }] of this.#sent) {
      if (!this.#objects.has(key)) continue
      this.#sent.delete(key)
      this.written.push(name)
      if (this.written.filter(each => isLater(each, name)).length >= SNAPSHOTS_KEPT) continue
      const snapshot = new StoredSnapshot(this.#objects, name)
      snapshot.checkWhole()
      this.#kept.add(snapshot)
      onWritten(snapshot)
    }
  }

  #checkKept(): void {
    for (const snapshot of this.#kept) {
      if (this.#objects.has(snapshot.key)) snapshot.checkWhole()
      else {
        this.#kept.delete(snapshot)
        this.onDeleted(snapshot)
      }
    }
  }
}
