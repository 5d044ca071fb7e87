// Eligible leader replicas (KIP-966) are known to have all committed records only because nothing is committed while the
// in-sync set is below min.insync.replicas. With a lower value, the leader could commit new records that they lack, so
// they are cleared. Kafka clears them for any value and in all topics, and so may leave a partition without a replica
// that can lead.
import { ResourceType } from '../../../protocol/constants.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Topic } from '../../metadata/partition.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { isElrEnabled, type Rules } from '../decision.ts'
import { clearElr } from '../partitions/partition-change.ts'

const MIN_ISR = 'min.insync.replicas'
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
  const newValues = new Map<string, string | null>()
  for (const each of records) {
    if (each.type !== 'ConfigRecord' || each.record.name !== MIN_ISR) continue
    const { resourceType, resourceName, value } = each.record
    if (resourceType === ResourceType.TOPIC) newValues.set(resourceName, value)
    else if (resourceType === ResourceType.BROKER && resourceName === '') newDefault = value
  }
  if (newDefault === oldDefault && newValues.size === 0) return []
  const numberOf = (value: string | null): number =>
    rules.minInsyncReplicas(new Map(value === null ? [] : [[MIN_ISR, value]]))
  const lowered = [...image.topicsByName.values()].filter(topic => {
    const oldValue = image.configs(ResourceType.TOPIC, topic.name).get(MIN_ISR) ?? null
    const newValue = newValues.has(topic.name) ? newValues.get(topic.name) : oldValue
    const minIsr = numberOf(newValue ?? newDefault)
    return minIsr < numberOf(oldValue ?? oldDefault) && mayCommitWithoutElr(topic, minIsr)
  })
  return lowered.length > TOPICS_MAX ? clearElr(image, '') : lowered.flatMap(({ name }) => clearElr(image, name))
}

/** Nothing is committed without an in-sync replica, and a value from the number of replicas on means all of them. */
function mayCommitWithoutElr({ partitions }: Topic, minIsr: number): boolean {
  return partitions.some(({ elr, isr, replicas }) => elr.length > 0 && isr.length > 0 && minIsr < replicas.length)
}
