// Keeps full garbage collections rare. V8 starts one when the old generation, the young generation's capacity and the
// buffers allocated since the last one together reach a limit, which is a multiple of the live objects. A broker has
// only about 20 MB of live objects, so a few megabytes of short-lived buffers reach that limit. With compressed batches,
// those collections would take a third of the CPU. This room costs tens of megabytes, so a broker with little traffic
// does without it, and also keeps its young generation small.
import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks'

const MIB = 1024 * 1024
/** Room for a young generation of 16 MiB, for the 32 MiB of buffers after which V8 collects that generation, and for
 *  objects that survive it. */
const HEADROOM_BYTES = 80 * MIB
const PERCENT_SMALL = 10
const PERCENT_MIN = 100
const PERCENT_MAX = 500
/** The flag is changed only in these steps, because each change makes V8 reject its caches of compiled code. */
const PERCENT_STEP = 100

/** By how much the heap may grow beyond its live objects before the next full collection. */
export function growthPercent(liveBytes: number): number {
  const wanted = Math.ceil((100 * HEADROOM_BYTES) / liveBytes / PERCENT_STEP) * PERCENT_STEP
  return Math.max(PERCENT_MIN, Math.min(wanted, PERCENT_MAX))
}

/** What collections add to the pressure. A young generation with room is collected that much less often. */
const WEIGHTS = { young: 1, youngWithRoom: 16, full: 10 }
/** With more collections of a small young generation than this, the small heap costs a tenth of the processor time. */
const RELIEF_PER_SECOND = 7
const PRESSURE_MAX = 20
const QUIET_MS = 60_000
/** A small young generation would save little beside more live objects than this. */
const SMALL_HEAP_BYTES = 48 * MIB

interface Live {
  readonly bytes: number
  readonly isLittle: boolean
}

/** Compiled code counts towards V8's limit. But it grows with the age of a process, and says nothing about its load. */
export function liveIn(spaces: readonly { space_name: string; space_used_size: number }[]): Live {
  const bytesWithout = (names: RegExp): number =>
    spaces.reduce((sum, each) => (names.test(each.space_name) ? sum : sum + each.space_used_size), 0)
  return { bytes: bytesWithout(/^new_/), isLittle: bytesWithout(/^(new|code)_/) < SMALL_HEAP_BYTES }
}

/** Decides from the frequency of garbage collections whether the heap needs room. */
export class HeapPressure {
  needsRoom = false
  #pressure = 0
  #lastMs = 0
  #busyMs = 0

  collected(isFull: boolean, nowMs: number): void {
    const weight = isFull ? WEIGHTS.full : this.needsRoom ? WEIGHTS.youngWithRoom : WEIGHTS.young
    const relief = ((nowMs - this.#lastMs) / 1000) * RELIEF_PER_SECOND
    this.#pressure = Math.min(PRESSURE_MAX, Math.max(0, this.#pressure - relief) + weight)
    this.#lastMs = nowMs
    if (this.#pressure === PRESSURE_MAX) {
      this.needsRoom = true
      this.#busyMs = nowMs
    } else if (nowMs - this.#busyMs > QUIET_MS) this.needsRoom = false
  }
}

/** Global, because a registry that is garbage itself calls nothing. */
let collections: FinalizationRegistry<null> | null = null
let pressure: HeapPressure | null = null
let live: Live = { bytes: 0, isLittle: true }
let currentPercent = 0
let isSmall = false
/** The flags hold for all threads, but only this thread's collections are counted. So the heap has room while others run. */
let otherThreads = 0

/** Adjusts the limit after each full collection. This affects the whole process, so a broker that is embedded in
 *  another program must not call it. A value on Node's command line takes precedence. */
export function keepHeapHeadroom(): void {
  if (collections !== null || process.execArgv.some(each => /^--heap[-_]growing[-_]percent/.test(each))) return
  // Only a full collection finalizes an object.
  collections = new FinalizationRegistry(() => {
    measure()
    collections?.register({}, null)
  })
  collections.register({}, null)
  process.on('worker', worker => {
    countThreads(1)
    worker.once('exit', () => countThreads(-1))
  })
}

function countThreads(change: number): void {
  otherThreads += change
  measure()
}

/** From now on, the heap has room only while collections are frequent. Called after `keepHeapHeadroom` and after the
 *  start, which always needs the room. */
export function keepQuietHeapSmall(): void {
  if (collections === null || pressure !== null) return
  pressure = new HeapPressure()
  measure()
  new PerformanceObserver(entries => {
    for (const { detail, startTime } of entries.getEntries() as (PerformanceEntry & { detail: { kind: number } })[]) {
      const isFull = detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR
      if (isFull || detail.kind === constants.NODE_PERFORMANCE_GC_MINOR) pressure?.collected(isFull, startTime)
    }
    setFlags()
  }).observe({ entryTypes: ['gc'] })
}

function measure(): void {
  live = liveIn(process.getBuiltinModule('node:v8').getHeapSpaceStatistics())
  setFlags()
}

function setFlags(): void {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  const wantsSmall = pressure?.needsRoom === false && otherThreads === 0 && live.isLittle
  const percent = wantsSmall ? PERCENT_SMALL : growthPercent(live.bytes)
  if (percent !== currentPercent) setFlagsFromString(`--heap-growing-percent=${percent}`)
  currentPercent = percent
  if (wantsSmall === isSmall) return
  isSmall = wantsSmall
  // With this flag, the next full collection shrinks the young generation. The factor 1 keeps it from growing again.
  setFlagsFromString(isSmall ? '--optimize-for-size' : '--no-optimize-for-size')
  setFlagsFromString(`--semi-space-growth-factor=${isSmall ? 1 : 2}`)
}
