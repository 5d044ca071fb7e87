// How a dead or restarted broker leaves an in-sync set whose other members may be dead too, as after a power failure.
// If the members left one by one, only the last would stay eligible to lead, and that one may never return. So they
// leave in one record, which makes all of them eligible leader replicas (KIP-966). Nothing is committed without an
// in-sync set, so a wrong belief that a broker is down costs an election, but no record.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Partition } from '../../metadata/partition.ts'
import { type Decision, isElrEnabled, isRunning, type Outcome, type Rules, refused } from '../decision.ts'
import { effectiveMinIsr } from '../partitions/partition-change.ts'

/** The response that delays the registration of a restarted broker while `mustDelayDeparture` holds. The broker retries. */
export const WAITS_FOR_OTHERS: Decision<Outcome & { readonly brokerEpoch: number }> = {
  records: [],
  response: { ...refused(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE), brokerEpoch: -1 }
}

/** The desired in-sync set after the broker has left. `isComplete` is false if its replica may have lost records. */
export function isrAfterDeparture(
  image: MetadataImage,
  { isr }: Partition,
  { brokerId, isComplete }: { readonly brokerId: BrokerId; readonly isComplete: boolean },
  rules: Rules
): readonly BrokerId[] {
  const others = isr.filter(id => id !== brokerId)
  // Without eligible leader replicas, an empty set is recorded as the unchanged set without a leader (election.ts).
  if (!isComplete && !isElrEnabled(image)) return others
  return others.some(id => isRunning(image, id, rules)) ? others : []
}

/** Whether the broker is in an in-sync set of which a new controller cannot tell yet if any other member runs. */
export function mustDelayDeparture(
  image: MetadataImage,
  brokerId: BrokerId,
  awaitsContact: (brokerId: BrokerId) => boolean,
  rules: Rules
): boolean {
  const others = [...image.brokers.keys()].filter(id => id !== brokerId && isRunning(image, id, rules))
  const awaited = others.filter(awaitsContact)
  if (awaited.length === 0) return false
  const confirmed = others.filter(id => !awaited.includes(id))
  const hasElr = isElrEnabled(image)
  for (const topic of image.topicsById.values()) {
    for (const partition of topic.partitions) {
      const { isr } = partition
      if (!isr.includes(brokerId) || isr.some(id => confirmed.includes(id))) continue
      if (!isr.some(id => awaited.includes(id))) continue
      // If the remaining set is smaller than min.insync.replicas, the broker stays eligible in any case.
      if (!hasElr || isr.length > effectiveMinIsr(image, topic, partition, rules)) return true
    }
  }
  return false
}
