// Decides which brokers in this process reach each other. Each direction between two brokers can be cut. Data in this
// direction is then held back until the cut is healed, as in a network that loses packets and sends them again.

export class Links {
  readonly #cuts = new Set<string>()
  #groups: readonly (readonly number[])[] | null = null
  readonly #nodes = new Map<number, number>()
  readonly #watchers = new Set<() => void>()

  /** Stores which node listens on this port. */
  learn(port: number, nodeId: number): void {
    this.#nodes.set(port, nodeId)
  }

  /** Null if no node of this cluster listens on the port. */
  nodeAt(port: number): number | null {
    return this.#nodes.get(port) ?? null
  }

  isCut(from: number, to: number): boolean {
    return this.#cuts.has(`${from}>${to}`) || !this.#areTogether(from, to)
  }

  cut(from: number, to: number): void {
    if (from === to) return
    this.#cuts.add(`${from}>${to}`)
    this.#tell()
  }

  /** Divides the nodes into groups. Only nodes in the same group reach each other. This replaces earlier groups.
   *  Directions that were cut by `cut` stay cut. */
  part(groups: readonly (readonly number[])[]): void {
    this.#groups = groups.map(group => [...group])
    this.#tell()
  }

  heal(): void {
    this.#cuts.clear()
    this.#groups = null
    this.#tell()
  }

  /** Calls `watcher` after each change. Returns a function that unsubscribes. */
  onChange(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => {
      this.#watchers.delete(watcher)
    }
  }

  #areTogether(from: number, to: number): boolean {
    if (from === to || this.#groups === null) return true
    return this.#groups.some(group => group.includes(from) && group.includes(to))
  }

  #tell(): void {
    for (const watcher of [...this.#watchers]) watcher()
  }
}
