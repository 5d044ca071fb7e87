// Whether the process can hold more sends.
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'

const USABLE_SHARE = 0.8

/** Batches are outside of the heap, and may together be as large as its limit. */
export function isMemoryLow(bufferedBytes: number): boolean {
  const { used_heap_size: usedBytes, heap_size_limit: heapBytes } = getHeapStatistics()
  if (usedBytes > USABLE_SHARE * heapBytes || bufferedBytes > heapBytes) return true
  return process.memoryUsage().rss > USABLE_SHARE * Math.min(process.constrainedMemory?.() || totalmem(), totalmem())
}
