// Waits until this broker's metadata contains a decision that the controller has answered.
import { MoldauError } from '../../protocol/failure.ts'
import type { Offset } from '../../protocol/types.ts'
import type { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import type { Clock } from '../runtime/clock.ts'

/** The end offset of the metadata also passes control records, of which listeners are not told. */
const LOOK_AGAIN_MS = 100
const SHOWN_WITHIN_MS = 30_000

interface Parts {
  readonly metadata: MetadataCache
  readonly clock: Clock
}

/** Rejects with ERR_TIMEOUT, or with what `check` throws between the waits. */
export function whenShown(parts: Parts, endOffset: Offset, check?: () => void): Promise<void> {
  return untilMetadata(parts, () => parts.metadata.endOffset >= endOffset, check)
}

/** Like `whenShown`, for a decision whose offset is not known. */
export async function untilMetadata(
  { metadata, clock }: Parts,
  isShown: () => boolean,
  check: () => void = () => {}
): Promise<void> {
  const limitMs = clock.monotonicMs() + SHOWN_WITHIN_MS
  while (!isShown()) {
    check()
    if (clock.monotonicMs() > limitMs) throw new MoldauError('ERR_TIMEOUT', 'the metadata of this broker is behind')
    await new Promise<void>(resolve => {
      const wake = (): void => {
        timer.cancel()
        unsubscribe()
        resolve()
      }
      const timer = clock.after(LOOK_AGAIN_MS, wake)
      const unsubscribe = metadata.onChange(wake)
    })
  }
}
