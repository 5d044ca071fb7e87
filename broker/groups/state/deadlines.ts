// Manages the deadlines of many objects, such as groups, with a single timer. A binary heap sorts the objects by
// deadline. If a deadline moves, a new entry is added, and the outdated entry is skipped when it reaches the top of the
// heap. Times are monotonic, in milliseconds.

interface Entry<T> {
  readonly atMs: number
  readonly of: T
}

export class Deadlines<T> {
  readonly #heap: Entry<T>[] = []
  readonly #latest: Map<T, number> = new Map()

  /** No deadline is earlier than this time. It is Infinity if there are no deadlines. */
  get earliestMs(): number {
    return this.#heap[0]?.atMs ?? Infinity
  }

  /** Sets the deadline of an object. Infinity removes the deadline. */
  set(of: T, atMs: number): void {
    if (this.#latest.get(of) === atMs) return
    if (atMs === Infinity) {
      this.#latest.delete(of)
      return
    }
    this.#latest.set(of, atMs)
    this.#heap.push({ atMs, of })
    this.#rise(this.#heap.length - 1)
    // Rebuild the heap when more than about half of its entries are stale.
    if (this.#heap.length > 2 * this.#latest.size + 64) this.#rebuild()
  }

  /** Removes and returns the objects whose deadlines have passed. */
  takeDue(nowMs: number): T[] {
    const due: T[] = []
    while (this.earliestMs <= nowMs) {
      const { atMs, of } = this.#pop()
      if (this.#latest.get(of) !== atMs) continue
      this.#latest.delete(of)
      due.push(of)
    }
    return due
  }

  #pop(): Entry<T> {
    const heap = this.#heap
    const top = heap[0] as Entry<T>
    const last = heap.pop() as Entry<T>
    if (heap.length > 0) {
      heap[0] = last
      this.#sink(0)
    }
    return top
  }

  #rise(from: number): void {
    const heap = this.#heap
    const entry = heap[from] as Entry<T>
    let at = from
    while (at > 0) {
      const parent = (at - 1) >> 1
      if ((heap[parent] as Entry<T>).atMs <= entry.atMs) break
      heap[at] = heap[parent] as Entry<T>
      at = parent
    }
    heap[at] = entry
  }

  #sink(from: number): void {
    const heap = this.#heap
    const entry = heap[from] as Entry<T>
    let at = from
    for (;;) {
      let child = 2 * at + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && (heap[child + 1] as Entry<T>).atMs < (heap[child] as Entry<T>).atMs) child++
      if ((heap[child] as Entry<T>).atMs >= entry.atMs) break
      heap[at] = heap[child] as Entry<T>
      at = child
    }
    heap[at] = entry
  }

  #rebuild(): void {
    this.#heap.length = 0
    for (const [of, atMs] of this.#latest) {
      this.#heap.push({ atMs, of })
      this.#rise(this.#heap.length - 1)
    }
  }
}
