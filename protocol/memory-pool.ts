// Memory for record batches on their way between sockets and files. This memory is reused, so a busy broker needs no
// new memory, and the garbage collector has little to do. The pool consists of large blocks of memory, called slabs.
// Many request frames share a slab. A slab is reused as soon as no component holds a slice of it. Invariant: the bytes
// of a slab do not change while it is held. Code that keeps a slice beyond the current call has two possibilities: it
// holds the slab and releases it later, or it marks the slab as lent (`lend`). A lent slab is never reused; the garbage
// collector frees it.
import assert from 'node:assert/strict'

const KIB = 1024
const SLAB_BYTES = 2048 * KIB
/** A request that is larger than this fraction of a slab gets its own slab. The size of that slab is rounded up, so
 *  that later requests of a similar size can reuse it. */
const SHARED_PART = 1 / 4
const OWN_SLAB_STEP_BYTES = 128 * KIB
/** The maximum size of the unused memory that the pool keeps. Unused memory beyond this size is freed. */
const IDLE_BYTES_MAX = 32 * 1024 * KIB
const POISON = 0xdd

/** A block of memory with a count of its holders. */
export class Slab {
  readonly bytes: Buffer
  used = 0
  readonly #pool: MemoryPool
  #holds = 0
  #isLent = false

  constructor(pool: MemoryPool, sizeInBytes: number) {
    this.#pool = pool
    this.bytes = Buffer.allocUnsafeSlow(sizeInBytes)
  }

  get isLent(): boolean {
    return this.#isLent
  }

  hold(): void {
    this.#holds++
  }

  letGo(): void {
    assert(this.#holds > 0, 'the slab is not held')
    if (--this.#holds === 0) this.#pool.returned(this)
  }

  /** Marks the slab as never to be reused. Called by code that keeps a slice of the slab and will not release it. */
  lend(): void {
    this.#isLent = true
  }
}

/** Anything that stays held until a response is sent: a slab, or a range of a file that is sent with sendfile(2). */
export type Holdable = Pick<Slab, 'hold' | 'letGo'>

/** Several slabs that are held separately and released together. */
export class Holds {
  /** The slab that was added last. Most objects of this class hold no other, and so need no array. */
  #last: Holdable | null = null
  #earlier: Holdable[] | null = null

  /** Takes a hold on the slab, unless the previous call added the same slab. Consecutive batches are mostly in the same
   *  slab. */
  add(slab: Holdable): void {
    if (this.#last === slab) return
    slab.hold()
    if (this.#last !== null) {
      this.#earlier ??= []
      this.#earlier.push(this.#last)
    }
    this.#last = slab
  }

  get isEmpty(): boolean {
    return this.#last === null
  }

  /** The size of the held slabs. */
  get slabBytes(): number {
    if (this.#earlier === null) return this.#last instanceof Slab ? this.#last.bytes.length : 0
    let bytes = 0
    for (const each of new Set([...this.#earlier, this.#last])) if (each instanceof Slab) bytes += each.bytes.length
    return bytes
  }

  /** Releases the slabs, and keeps the ranges of files. */
  letGoOfSlabs(): void {
    const all = [...(this.#earlier ?? []), ...(this.#last === null ? [] : [this.#last])]
    this.#earlier = all.filter(each => !(each instanceof Slab))
    this.#last = this.#earlier.pop() ?? null
    for (const each of all) if (each instanceof Slab) each.letGo()
  }

  letGo(): void {
    const last = this.#last
    const earlier = this.#earlier
    this.#last = this.#earlier = null
    if (earlier !== null) for (const slab of earlier) slab.letGo()
    last?.letGo()
  }
}

export class MemoryPool {
  readonly #slabs = new Map<ArrayBufferLike, Slab>()
  /** Slabs without holders. The first one has been idle for the longest time. */
  #idle: Slab[] = []
  #idleBytes = 0
  #sizeInBytes = 0
  /** The slab from which new requests are allocated. The pool keeps its own hold on this slab until the slab is
   *  full. */
  #current: Slab | null = null
  /** Callbacks of connections that are still receiving a request into the current slab. They are called when the slab
   *  is full (see `onFull`). */
  #leavers = new Set<() => void>()
  #slabBytes = SLAB_BYTES
  /** Overwrites released memory, so that later reads of it are detected. For tests and the simulator. */
  isPoisonous = false

  /** Size of all slabs, held or idle. Lent slabs do not count once they are released. */
  get sizeInBytes(): number {
    return this.#sizeInBytes
  }

  /** Size of the slabs without holders. */
  get idleBytes(): number {
    return this.#idleBytes
  }

  /** Resets the pool with a new slab size. Slabs that are still held are left to the garbage collector. Used by the
   *  simulator, whose simulated processes end without releasing their memory. */
  renew(slabBytes: number): void {
    for (const slab of this.#slabs.values()) slab.lend()
    this.#slabs.clear()
    this.#leavers.clear()
    this.#idle = []
    this.#idleBytes = this.#sizeInBytes = 0
    this.#current = null
    this.#slabBytes = slabBytes
  }

  /** Returns memory for `size` bytes. The caller holds the slab of this memory, and has to release it once. */
  take(size: number): Buffer {
    return size <= this.#slabBytes * SHARED_PART ? sliceOf(this.#withRoom(size), size) : this.takeUnshared(size)
  }

  /** Like `take`, but the slab contains nothing else. */
  takeUnshared(size: number): Buffer {
    return sliceOf(this.#slab(ownSize(size)), size)
  }

  /** The slab that contains the buffer. Null if the memory is not from this pool; such memory needs no release. */
  slabOf(buffer: Buffer): Slab | null {
    return this.#slabs.get(buffer.buffer) ?? null
  }

  /** Releases one hold on the slab that contains the buffer. */
  letGo(buffer: Buffer): void {
    this.slabOf(buffer)?.letGo()
  }

  /** Adds the slab that contains the buffer to `holds`. Does nothing if the memory is not from this pool. */
  hold(buffer: Buffer, holds: Holds): void {
    const slab = this.slabOf(buffer)
    if (slab !== null) holds.add(slab)
  }

  /** Registers a callback for a connection that is still receiving a request into the current slab. The callback runs
   *  when the slab is full. It must copy the received bytes elsewhere and release the slab, so that the slab can be
   *  reused. */
  onFull(leave: () => void): void {
    this.#leavers.add(leave)
  }

  offFull(leave: () => void): void {
    this.#leavers.delete(leave)
  }

  #withRoom(size: number): Slab {
    const current = this.#current
    if (current !== null && current.used + size <= this.#slabBytes) return current
    const leavers = this.#leavers
    this.#leavers = new Set()
    for (const leave of leavers) leave()
    const next = this.#slab(this.#slabBytes)
    next.hold()
    this.#current = next
    current?.letGo()
    return next
  }

  #slab(sizeInBytes: number): Slab {
    for (let index = this.#idle.length - 1; index >= 0; index--) {
      const idle = this.#idle[index]!
      if (idle.bytes.length !== sizeInBytes) continue
      this.#idle.splice(index, 1)
      this.#idleBytes -= sizeInBytes
      return idle
    }
    const slab = new Slab(this, sizeInBytes)
    this.#slabs.set(slab.bytes.buffer, slab)
    this.#sizeInBytes += sizeInBytes
    return slab
  }

  /** Called when the last holder has released the slab. */
  returned(slab: Slab): void {
    // A slab larger than IDLE_BYTES_MAX is not kept for reuse, because it would push all other idle slabs out of the
    // pool.
    if (slab.isLent || slab.bytes.length > IDLE_BYTES_MAX) {
      this.#forget(slab)
      return
    }
    if (this.isPoisonous) slab.bytes.fill(POISON, 0, slab.used)
    slab.used = 0
    this.#idle.push(slab)
    this.#idleBytes += slab.bytes.length
    while (this.#idleBytes > IDLE_BYTES_MAX) {
      const oldest = this.#idle.shift() as Slab
      this.#idleBytes -= oldest.bytes.length
      this.#forget(oldest)
    }
  }

  #forget(slab: Slab): void {
    if (this.#slabs.delete(slab.bytes.buffer)) this.#sizeInBytes -= slab.bytes.length
  }
}

function sliceOf(slab: Slab, size: number): Buffer {
  const from = slab.used
  slab.used += size
  slab.hold()
  return slab.bytes.subarray(from, from + size)
}

function ownSize(size: number): number {
  const step = size < OWN_SLAB_STEP_BYTES ? OWN_SLAB_STEP_BYTES / 8 : OWN_SLAB_STEP_BYTES
  return Math.ceil(size / step) * step
}

/** The pool of this process, shared by all its brokers. */
export const memoryPool = new MemoryPool()
