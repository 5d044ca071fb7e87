// Keeps partitions available after a power failure of the whole cluster. A restarted broker has to leave its in-sync
// sets when it registers, because the broker must not lead in its old leader epochs. But the other members of a set may
// never come back. The partition would then have no electable leader, although the restarted broker has all records. So
// the registration is delayed while no other member of the set has contacted the controller.
import { ErrorCode } from '../../protocol/errors.ts'
import type { BrokerId } from '../../protocol/types.ts'
import type { MetadataImage } from '../metadata/image.ts'
import type { Registered } from './brokers.ts'
import { type Decision, isElrEnabled, type Rules, refused } from './decision.ts'
import { effectiveMinIsr } from './partition-change.ts'

/** The response that delays the registration of a restarted broker. The broker retries until the other replicas of its
 *  partitions have contacted this controller, or until their sessions have expired. */
export const WAITS_FOR_OTHERS: Decision<Registered> = {
  records: [],
  response: { ...refused(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE), brokerEpoch: -1 }
}

/** Whether the registration of a restarted broker must be delayed. Registering removes the broker from all in-sync
 *  sets. So the registration is delayed if, in some partition, all other in-sync replicas are on brokers that
 *  have not yet contacted this controller. */
export function isLastLiveIsrMember(
  image: MetadataImage,
  brokerId: BrokerId,
  awaitsContact: (brokerId: BrokerId) => boolean,
  rules: Rules
): boolean {
  const hasElr = isElrEnabled(image)
  for (const topic of image.topicsById.values()) {
    for (const partition of topic.partitions) {
      const { isr } = partition
      if (!isr.includes(brokerId) || isr.length < 2) continue
      if (!isr.every(id => id === brokerId || awaitsContact(id))) continue
      // If the remaining set is smaller than min.insync.replicas, the leaving broker becomes an eligible leader
      // replica. So its registration does not have to wait.
      if (!hasElr || isr.length > effectiveMinIsr(image, topic, partition, rules)) return true
    }
  }
  return false
}
