// Every command and periodic task that uses an object store, on a bucket of one age and of ten times that age.
// Runs alone: it measures the heap of the process.
import { test } from 'tap'
import { measure } from '../../../../scripts/bench/age/measure.ts'
import { TASKS } from '../../../../scripts/bench/age/tasks.ts'

/** A sweep lists the last thousand segments, so a younger log would cost less. */
const SEGMENTS = 2300
/** The further 20,700 segments would take 6 MiB as objects, and their listing twice as much. */
const HEAP_GROWTH_MAX = 4 * 2 ** 20

for (const task of TASKS) {
  test(`${task.what}: the requests are ${task.growth} in the age, and the heap is constant`, async t => {
    const young = await measure(task, { partitions: 1, segments: SEGMENTS, listsMax: 4 })
    const old = await measure(task, { partitions: 1, segments: 10 * SEGMENTS, listsMax: 4 })
    const requestsMax = task.growth === 'constant' ? 1.2 * young.requests + 5 : 11 * young.requests
    t.ok(old.requests <= requestsMax, `${young.requests} and ${old.requests} requests`)
    const [ofYoung, ofOld] = [young, old].map(each => each.heapBytes - each.heapBeforeBytes)
    t.ok(ofOld! - ofYoung! < HEAP_GROWTH_MAX, `${ofYoung} and ${ofOld} bytes`)
  })
}
