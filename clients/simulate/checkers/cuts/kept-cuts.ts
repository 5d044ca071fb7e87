// Follows each cut from the request that writes it to its deletion. Meanwhile the store must have all that it needs.
import type { CutName } from '../../../../broker/features/backup/stored/cuts.ts'
import { StoredCut } from './stored-cut.ts'

const CUT_KEY = /^cuts\/(\d+)-([\w-]+)\/(\d+)-(\d+)\.cut$/
/** The history keeps two cuts at least. So it may have passed one that the store writes after two later ones. */
const CUTS_KEPT = 2

export function isLater(one: CutName, other: CutName): boolean {
  return (one.generation - other.generation || one.number - other.number) > 0
}

export class KeptCuts {
  /** All that the store has ever had. */
  readonly written: CutName[] = []
  onDeleted: (cut: StoredCut) => void = () => {}
  readonly #objects: ReadonlyMap<string, Buffer>
  readonly #sent = new Map<string, { readonly name: CutName; onWritten(cut: StoredCut): void }>()
  readonly #kept = new Set<StoredCut>()
  #objectCount = 0

  constructor(objects: ReadonlyMap<string, Buffer>) {
    this.#objects = objects
  }

  /** A pack that no kept cut needs. */
  get sparePack(): string | undefined {
    const kept = [...this.#kept]
    return [...this.#objects.keys()].find(key => key.endsWith('.pack') && !kept.some(cut => cut.needs.has(key)))
  }

  /** Called for each object that a broker sends. */
  sent(key: string, onWritten: (cut: StoredCut) => void = () => {}): void {
    const [, generation, writer, number, takenMs] = CUT_KEY.exec(key) ?? []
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
      if (this.written.filter(each => isLater(each, name)).length >= CUTS_KEPT) continue
      const cut = new StoredCut(this.#objects, name)
      cut.checkWhole()
      this.#kept.add(cut)
      onWritten(cut)
    }
  }

  #checkKept(): void {
    for (const cut of this.#kept) {
      if (this.#objects.has(cut.key)) cut.checkWhole()
      else {
        this.#kept.delete(cut)
        this.onDeleted(cut)
      }
    }
  }
}
