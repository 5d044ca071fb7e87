// Runs one task on an old cluster, and measures what it costs the broker.
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { threadCpuMs } from './computed-store.ts'
import { OldCluster, type Size } from './old-cluster.ts'
import type { Task } from './tasks.ts'

/** For each pass over all objects. Each sample needs a full garbage collection. */
const HEAP_SAMPLES = 4

export interface Cost {
  /** Each page of a listing is a request. */
  readonly requests: number
  readonly pages: number
  readonly simulatedMs: number
  /** Of this thread, with the simulator, but without the store. */
  readonly cpuMs: number
  /** The largest live heap of the process during the task, and the one before it. */
  readonly heapBytes: number
  readonly heapBeforeBytes: number
}

function liveHeapBytes(): number {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  return getHeapStatistics().used_heap_size
}

function totalsOf({ store, world }: OldCluster): Omit<Cost, 'heapBytes' | 'heapBeforeBytes'> {
  return {
    requests: Object.values(store.requests).reduce((sum, each) => sum + each),
    pages: store.requests.list,
    simulatedMs: world.nowMs,
    cpuMs: threadCpuMs() - store.ownMs
  }
}

export async function measure(task: Task, size: Size): Promise<Cost> {
  const cluster = await OldCluster.start(size, task)
  try {
    await task.prepare?.(cluster)
    const heapBeforeBytes = liveHeapBytes()
    let heapBytes = heapBeforeBytes
    let sinceSample = 0
    cluster.store.onResponse = objects => {
      sinceSample += objects
      if (sinceSample < (2 * size.partitions * size.segments) / HEAP_SAMPLES) return
      sinceSample = 0
      heapBytes = Math.max(heapBytes, liveHeapBytes())
    }
    const before = totalsOf(cluster)
    await task.run(cluster)
    const after = totalsOf(cluster)
    heapBytes = Math.max(heapBytes, liveHeapBytes())
    cluster.store.onResponse = () => {}
    await task.check?.(cluster)
    return {
      requests: after.requests - before.requests,
      pages: after.pages - before.pages,
      simulatedMs: after.simulatedMs - before.simulatedMs,
      cpuMs: after.cpuMs - before.cpuMs,
      heapBytes,
      heapBeforeBytes
    }
  } finally {
    cluster.end()
  }
}
