// Eligible leader replicas (KIP-966) are known to have all committed records only because nothing is committed while the
// in-sync set is below min.insync.replicas. With a lower value, the leader could commit new records that they lack, so
// they are cleared. Kafka clears them for any value and in all topics, and so may leave a partition without a replica
// that can lead.

import { ResourceType } from '../../../protocol/constants.ts'
import { REPLICA_STATE } from '../../metadata/feature-state.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { defaultMinIsrOf, isMinIsrUnset, MIN_ISR } from '../../metadata/min-isr.ts'
import type { Partition } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { isElrEnabled, type Rules } from '../decision.ts'
import { clearElr } from '../partitions/partition-change.ts'

/** Each record for a topic costs a walk over all topics. Beyond this number, one record clears all of them. */
const TOPICS_MAX = 1000

/** Returns the records that must follow the ConfigRecords of one request. `image` is the state before the request. All
 *  its changes count together: a topic may give up its own value while the cluster's default is lowered. */
export function clearOutdatedElr(
  image: MetadataImage,
  records: readonly MetadataRecord[],
  rules: Rules
): MetadataRecord[] {
  if (!isElrEnabled(image)) return []
  const oldDefault = image.configs(ResourceType.BROKER, '').get(MIN_ISR) ?? null
  let newDefault = oldDefault
  let isOneChosen = false
  const newValues = new Map<string, string | null>()
  for (const each of records) {
    if (each.type !== 'ConfigRecord') continue
    isOneChosen ||= each.record.resourceType === REPLICA_STATE.resourceType
    if (each.record.name !== MIN_ISR) continue
    const { resourceType, resourceName, value } = each.record
    if (resourceType === ResourceType.TOPIC) newValues.set(resourceName, value)
    else if (resourceType === ResourceType.BROKER && resourceName === '') newDefault = value
  }
  if (newDefault === oldDefault && newValues.size === 0 && !isOneChosen) return []
  const staysUnset = isMinIsrUnset(image) && newDefault === oldDefault && !isOneChosen
  const numberOf = (value: string | null): number =>
    rules.minInsyncReplicas(new Map(value === null ? [] : [[MIN_ISR, value]]))
  const lowered = [...image.topicsByName.values()].filter(topic => {
    const oldValue = image.configs(ResourceType.TOPIC, topic.name).get(MIN_ISR) ?? null
    const newValue = newValues.has(topic.name) ? newValues.get(topic.name) : oldValue
    const minIsr = numberOf(newValue ?? newDefault)
    // A partition has eligible leader replicas beside an in-sync one only if it has needed two, perhaps by default.
    const before = Math.max(2, numberOf(oldValue ?? oldDefault))
    return topic.partitions.some(partition => {
      const after = staysUnset && newValue === null ? defaultMinIsrOf(partition) : minIsr
      return after < before && mayCommitWithoutElr(partition, after)
    })
  })
  return lowered.length > TOPICS_MAX ? clearElr(image, '') : lowered.flatMap(({ name }) => clearElr(image, name))
}

/** Nothing is committed without an in-sync replica, and a value from the number of replicas on means all of them. */
function mayCommitWithoutElr({ elr, isr, replicas }: Partition, minIsr: number): boolean {
  return elr.length > 0 && isr.length > 0 && minIsr < replicas.length
}
