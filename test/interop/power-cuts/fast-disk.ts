// Makes the disk of a broker process count as fast (node --import), which a loop device rarely is. A sync counts as slow
// only if the event loop was idle meanwhile (storage/files/sync-speed.ts).
import { performance } from 'node:perf_hooks'

Object.defineProperty(performance.nodeTiming, 'idleTime', { value: 0 })
