// Keeps full garbage collections rare. V8 starts one when the old generation, the young generation's capacity and the
// buffers allocated since the last one together reach a limit, which is a multiple of the live objects. A broker has
// only about 20 MB of live objects, so a few megabytes of short-lived buffers reach that limit. With compressed batches,
// those collections would take a third of the CPU.

const MIB = 1024 * 1024
/** Room for a young generation of 16 MiB, for the 32 MiB of buffers after which V8 collects that generation, and for
 *  objects that survive it. */
const HEADROOM_BYTES = 80 * MIB
const PERCENT_MIN = 100
const PERCENT_MAX = 500
/** The flag is changed only in these steps, because each change makes V8 reject its caches of compiled code. */
const PERCENT_STEP = 100

/** By how much the heap may grow beyond its live objects before the next full collection. */
export function growthPercent(liveBytes: number): number {
  const wanted = Math.ceil((100 * HEADROOM_BYTES) / liveBytes / PERCENT_STEP) * PERCENT_STEP
  return Math.max(PERCENT_MIN, Math.min(wanted, PERCENT_MAX))
}

/** Global, because a registry that is garbage itself calls nothing. */
let collections: FinalizationRegistry<null> | null = null

/** Adjusts the limit after each full collection. This affects the whole process, so a broker that is embedded in
 *  another program must not call it. A value on Node's command line takes precedence. */
export function keepHeapHeadroom(): void {
  if (collections !== null || process.execArgv.some(each => /^--heap[-_]growing[-_]percent/.test(each))) return
  let current = 0
  // Only a full collection finalizes an object.
  collections = new FinalizationRegistry(() => {
    const { getHeapSpaceStatistics, setFlagsFromString } = process.getBuiltinModule('node:v8')
    const old = getHeapSpaceStatistics().filter(space => !space.space_name.startsWith('new_'))
    const percent = growthPercent(old.reduce((sum, space) => sum + space.space_used_size, 0))
    if (percent !== current) setFlagsFromString(`--heap-growing-percent=${percent}`)
    current = percent
    collections?.register({}, null)
  })
  collections.register({}, null)
}
