// A table of notes about groups with a fixed capacity. When it is full, the groups that were noted first are forgotten.

const NONE: ReadonlyMap<string, never> = new Map<string, never>()
/** Clients choose the ids of groups and members, so a long id counts as several notes. */
const weightOf = (id: string): number => 1 + (id.length >> 7)

export class Notes<T> {
  readonly #groups = new Map<string, Map<string, T>>()
  /** Freed ahead, because a Map steps over its deleted entries each time that it looks for its first one. */
  readonly #spareRoom: number
  #room: number

  constructor(capacity: number) {
    this.#room = capacity
    this.#spareRoom = Math.floor(capacity / 100)
  }

  of(groupId: string): ReadonlyMap<string, T> {
    return this.#groups.get(groupId) ?? NONE
  }

  /** Does nothing if this group alone fills the table. */
  set(groupId: string, key: string, note: T): void {
    const notes = this.#groups.get(groupId) ?? new Map<string, T>()
    const weight = notes.has(key) ? 0 : weightOf(key) + (notes.size === 0 ? weightOf(groupId) : 0)
    if (weight > this.#room) this.#makeRoom(weight + this.#spareRoom, groupId)
    if (weight > this.#room) return
    this.#room -= weight
    this.#groups.set(groupId, notes.set(key, note))
  }

  delete(groupId: string, key: string): void {
    const notes = this.#groups.get(groupId)
    if (!notes?.delete(key)) return
    this.#room += weightOf(key)
    if (notes.size > 0) return
    this.#groups.delete(groupId)
    this.#room += weightOf(groupId)
  }

  forget(groupId: string): void {
    for (const key of this.of(groupId).keys()) this.delete(groupId, key)
  }

  #makeRoom(weight: number, keptId: string): void {
    for (const groupId of this.#groups.keys()) {
      if (weight <= this.#room) return
      if (groupId !== keptId) this.forget(groupId)
    }
  }
}
