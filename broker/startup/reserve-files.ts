// Keeps the reserve files of the log directories as large as a start on a full disk needs them. That depends on all
// partitions of the cluster, also on those without a log here, because a start adds metadata for each.
import type { Services } from '../handlers/base/services.ts'

/** The partitions are counted at most this often. */
const COUNT_MS = 200

/** Resolves when the files exist. */
export function keepReserveFiles({ catalog, metadata, clock }: Services): Promise<void> {
  let isDue = false
  const resize = (): Promise<void> => {
    isDue = false
    let count = 0
    for (const topic of metadata.image.topicsById.values()) count += topic.partitions.length
    return catalog.reserveFor(count)
  }
  metadata.onChange((_image, delta) => {
    if (isDue || delta.partitions.size === 0) return
    isDue = true
    clock.after(COUNT_MS, () => void resize())
  })
  return resize()
}
