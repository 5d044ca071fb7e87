// The bandwidth of a process's link in one direction. Its connections share it equally, as those of TCP do.

/** A busy link carries its bytes in pieces of this duration. */
const TURN_MS = 200

export interface LinkOwner {
  nowMs(): number
  after(ms: number, run: () => void): void
  isCut(): boolean
}

export class Link {
  bytesPerSecond = Number.POSITIVE_INFINITY
  readonly owner: LinkOwner
  readonly #busy = new Set<Lane>()
  /** What the link can still carry in this turn. */
  #spareBytes = 0
  #turnMs = Number.NEGATIVE_INFINITY
  #isScheduled = false
  #isServing = false

  constructor(owner: LinkOwner) {
    this.owner = owner
  }

  carry(lane: Lane): void {
    this.#busy.add(lane)
    // A delivery can cause the next write.
    if (!this.#isServing) this.#serve()
  }

  #serve(): void {
    const { owner } = this
    const turnBytes = (this.bytesPerSecond * TURN_MS) / 1000
    const isNewTurn = owner.nowMs() >= this.#turnMs + TURN_MS
    if (isNewTurn) this.#turnMs = owner.nowMs()
    this.#spareBytes = isNewTurn || !Number.isFinite(turnBytes) ? turnBytes : Math.min(this.#spareBytes, turnBytes)
    // The shortest queue comes first, and leaves the rest of its share to the others.
    const lanes = [...this.#busy].filter(each => !each.isHeld).sort((one, other) => one.bytes - other.bytes)
    this.#isServing = true
    for (const [index, lane] of owner.isCut() ? [] : lanes.entries())
      this.#spareBytes -= lane.release(Math.floor(this.#spareBytes / (lanes.length - index)))
    this.#isServing = false
    for (const lane of this.#busy) if (lane.isEmpty || lane.isHeld) this.#busy.delete(lane)
    if (this.#busy.size === 0 || this.#isScheduled) return
    this.#isScheduled = true
    owner.after(TURN_MS, () => {
      this.#isScheduled = false
      this.#serve()
    })
  }
}

/** What one connection has on a link. A function stands for the end of the connection, which follows its bytes. */
export class Lane {
  bytes = 0
  readonly #link: Link
  readonly #deliver: (bytes: Buffer) => void
  #queue: (Buffer | (() => void))[] = []
  #holds = 0

  constructor(link: Link, deliver: (bytes: Buffer) => void) {
    this.#link = link
    this.#deliver = deliver
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0
  }

  get isHeld(): boolean {
    return this.#holds > 0
  }

  /** True if the next bytes need not wait. */
  get isFree(): boolean {
    return this.isEmpty && !this.isHeld && this.#link.bytesPerSecond === Number.POSITIVE_INFINITY
  }

  push(item: Buffer | (() => void)): void {
    if (typeof item === 'function' && this.isEmpty) item()
    else if (typeof item !== 'function' && this.isFree) this.#deliver(item)
    else {
      this.#queue.push(item)
      if (typeof item !== 'function') this.bytes += item.length
      this.#link.carry(this)
    }
  }

  hold(ms: number): void {
    if (ms <= 0) return
    this.#holds++
    this.#link.owner.after(ms, () => {
      this.#holds--
      this.#link.carry(this)
    })
  }

  /** Returns the number of bytes that it has delivered. */
  release(mostBytes: number): number {
    let count = 0
    while (!this.isEmpty) {
      const first = this.#queue[0]!
      if (typeof first === 'function') {
        this.#queue.shift()
        first()
        continue
      }
      const piece = first.subarray(0, Math.min(first.length, mostBytes - count))
      if (piece.length === 0) break
      if (piece.length === first.length) this.#queue.shift()
      else this.#queue[0] = first.subarray(piece.length)
      count += piece.length
      this.bytes -= piece.length
      this.#deliver(piece)
    }
    return count
  }

  clear(): void {
    this.#queue = []
    this.bytes = 0
  }
}
