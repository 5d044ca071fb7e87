// Measures the progress of the connections that hold one kind of memory, so that the slowest can be closed first. The
// watch runs only while that memory is short, and costs nothing at other times.
import type { Clock } from '../../runtime/clock.ts'

/** A connection, as the holder of memory that is free again when the peer has sent or read more bytes. */
export interface Holder {
  /** 0 if the connection holds no such memory. */
  heldBytes(): number
  /** All bytes that the peer has sent, or read, since it connected. */
  movedBytes(): number
  /** The bytes that the peer still has to send or read. */
  leftBytes(): number
  /** True if the broker, and not the peer, delays the transfer. */
  isDelayed(): boolean
  /** Closes the connection, and returns its memory before the call ends. */
  abandon(reason: string): void
}

/** What the watch has seen of one holder. */
export interface Progress<H extends Holder = Holder> {
  readonly holder: H
  readonly sinceMs: number
  /** The bytes moved since `sinceMs`. */
  bytes: number
  /** The holder's `movedBytes` at the previous look, and the time of that look. */
  seenBytes: number
  seenMs: number
  /** How long the peer has taken for its current STEP_BYTES. */
  stillMs: number
  stepBytes: number
  /** True if the transfer will not end soon at the speed that it had since the previous look. */
  isSlow: boolean
}

export const LOOK_MS = 200
/** A transfer that ends within this time, or has this speed, is not slow. */
export const SOON_MS = 1000
const FAST_BYTES_PER_MS = 8 * 1024
/** Fewer bytes do not count as progress, or a peer could keep its memory by sending single bytes. */
const STEP_BYTES = 8 * 1024
/** A peer without progress for this long has stalled. */
export const STALLED_MS = 10_000

export interface WatchOptions<H extends Holder> {
  readonly clock: Clock
  readonly holders: () => Iterable<H>
  readonly isShort: () => boolean
  /** Called at each look with the slow holders, the one with the least progress first. */
  readonly onLook: (slow: readonly Progress<H>[], nowMs: number) => void
}

export class ProgressWatch<H extends Holder = Holder> {
  readonly #o: WatchOptions<H>
  #seen = new Map<H, Progress<H>>()
  #isRunning = false
  abandoned = 0

  constructor(options: WatchOptions<H>) {
    this.#o = options
  }

  /** Called when the memory is short. */
  start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#noteHolders()
  }

  /** Closes the holders in order, as long as that is needed. */
  close(holders: readonly Progress<H>[], reason: string, isNeeded: () => boolean): void {
    for (const { holder } of holders) {
      if (!isNeeded()) return
      if (holder.heldBytes() === 0) continue
      this.abandoned++
      holder.abandon(reason)
    }
  }

  /** All holders, the one with the least progress first. */
  ranked(): Progress<H>[] {
    return [...this.#current().values()].sort(leastProgressFirst)
  }

  #current(): Map<H, Progress<H>> {
    const nowMs = this.#o.clock.monotonicMs()
    const current = new Map<H, Progress<H>>()
    for (const holder of this.#o.holders()) {
      if (holder.heldBytes() > 0) current.set(holder, this.#seen.get(holder) ?? firstSight(holder, nowMs))
    }
    return current
  }

  #noteHolders(): void {
    const { clock } = this.#o
    this.#seen = this.#current()
    // Timers run before sockets are read. After a stall of this process, every peer would look slow to a timer.
    clock.after(LOOK_MS, () => clock.endOfTurn(() => this.#look()))
  }

  #look(): void {
    const { clock, isShort, onLook } = this.#o
    if (!isShort()) {
      this.#isRunning = false
      this.#seen = new Map()
      return
    }
    const nowMs = clock.monotonicMs()
    const slow: Progress<H>[] = []
    for (const progress of this.#seen.values()) {
      measure(progress, nowMs)
      if (progress.isSlow && progress.holder.heldBytes() > 0) slow.push(progress)
    }
    onLook(slow.sort(leastProgressFirst), nowMs)
    this.#noteHolders()
  }
}

function firstSight<H extends Holder>(holder: H, nowMs: number): Progress<H> {
  const seenBytes = holder.movedBytes()
  return { holder, sinceMs: nowMs, bytes: 0, seenBytes, seenMs: nowMs, stillMs: 0, stepBytes: 0, isSlow: false }
}

function measure(progress: Progress, nowMs: number): void {
  const { holder } = progress
  const movedBytes = holder.movedBytes()
  const leftBytes = holder.leftBytes()
  const isDelayed = holder.isDelayed()
  const bytes = movedBytes - progress.seenBytes
  const ms = Math.max(1, nowMs - progress.seenMs)
  progress.seenBytes = movedBytes
  progress.seenMs = nowMs
  progress.bytes += bytes
  progress.stepBytes += bytes
  progress.isSlow = !isDelayed && bytes < FAST_BYTES_PER_MS * ms && leftBytes * ms > bytes * SOON_MS
  if (progress.stepBytes >= STEP_BYTES) progress.stillMs = progress.stepBytes = 0
  else if (!isDelayed) progress.stillMs += ms
}

/** Stalled holders come first. Of two holders with the same progress, the newer one loses less. */
function leastProgressFirst(one: Progress, other: Progress): number {
  const stalled = Number(other.stillMs >= STALLED_MS) - Number(one.stillMs >= STALLED_MS)
  return stalled || one.bytes - other.bytes || other.sinceMs - one.sinceMs
}
