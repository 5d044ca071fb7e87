// Runs the updates of thousands of partitions without blocking the event loop.
import type { MetadataImage } from '../../replication/metadata/image.ts'
import type { Topic } from '../../replication/metadata/partition.ts'
import { Limiter, severalAtOnce } from '../../storage/files/limiter.ts'
import type { Clock } from '../runtime/clock.ts'
import { inSlices } from '../runtime/slices.ts'

const AT_ONCE = 64

type Target = [topic: Topic, index: number]
type Update = (target: Target) => Promise<void> | undefined

/** No update waits for another, so a slow log delays no change of a leader. */
export async function updateAllAtOnce(clock: Clock, targets: Iterable<Target>, update: Update): Promise<void> {
  const pending: Promise<void>[] = []
  await inSlices(clock, targets, target => {
    const updated = update(target)
    if (updated === undefined) return
    // `Promise.all` waits for this promise only after the last slice. Without this line, an earlier failure would end
    // the process as an unhandled rejection.
    updated.catch(() => {})
    pending.push(updated)
  })
  await Promise.all(pending)
}

/** For a start, where each update opens a log. The promises of all would live long, and burden the garbage collector. */
export async function updateFewAtOnce(clock: Clock, targets: Iterable<Target>, update: Update): Promise<void> {
  const turns = new Limiter(AT_ONCE, { clock })
  const failures: unknown[] = []
  await severalAtOnce(AT_ONCE, [...targets], target =>
    // A log that was never asked for would be quarantined as a stray, so a failure must not stop the others.
    turns.run(async () => await update(target)).catch(error => void failures.push(error))
  )
  if (failures.length > 0) throw failures[0]
}

export function* allPartitions(image: MetadataImage): Generator<Target> {
  for (const topic of image.topicsById.values()) {
    for (const index of topic.partitions.keys()) yield [topic, index]
  }
}
