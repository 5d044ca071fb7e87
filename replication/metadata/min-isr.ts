// The min.insync.replicas of a partition if nobody has set one: 2 with three or more replicas, otherwise 1. The controller
// and the leaders derive it from the metadata with the same function. It is never stored, because Kafka's setting
// cannot express it: a cluster-wide 2 would stop a topic with two replicas at each restart of a broker.
import { DEFAULT_REPLICAS, ResourceType } from '../../protocol/constants.ts'
import { REPLICA_STATE } from './feature-state.ts'
import type { MetadataImage } from './image.ts'
import type { Partition } from './partition.ts'

export const MIN_ISR = 'min.insync.replicas'
const MARK = 'moldau.min.isr'
const INT16_MAX = 32_767

interface Registration {
  readonly features: readonly { readonly name: string; readonly maxSupportedVersion: number }[]
}

export type Replicas = Pick<Partition, 'replicas' | 'addingReplicas'>

/** Eligible leader replicas need a stored cluster-wide value (KIP-966), so a stored 1 does not show that someone has
 *  chosen it. This entry does. */
export const chosenOneEntry = REPLICA_STATE.entry<true>('min-isr', 'is-one-chosen')

/** The mark of a node that knows the default (programs.ts). It carries the value in the node's own settings, or 0. */
export function minIsrMark(given: number) {
  return { name: MARK, minSupportedVersion: 0, maxSupportedVersion: Math.min(given, INT16_MAX) }
}

/** The value in a node's own settings, or 0. Null for Apache Kafka, and for what an old release has registered. */
export function givenMinIsrOf({ features }: Registration): number | null {
  return features.findLast(each => each.name === MARK)?.maxSupportedVersion ?? null
}

/** Whether the metadata has a cluster-wide value that someone has chosen. */
export function isMinIsrStored(image: MetadataImage): boolean {
  const stored = image.configs(ResourceType.BROKER, '').get(MIN_ISR)
  return stored !== undefined && (Number(stored) !== 1 || chosenOneEntry.read(image) !== null)
}

/** Whether nobody has set the cluster's value, and every node knows the default. A leader that did not know it would
 *  commit records without the replicas that the controller lists as eligible. The brokers' own settings end the default
 *  only if all of them have a value, so that one forgotten file cannot lower it for the cluster. */
export function isMinIsrUnset(image: MetadataImage): boolean {
  if (isMinIsrStored(image)) return false
  const given = Array.from(image.brokers.values(), givenMinIsrOf)
  if (given.includes(null) || (given.length > 0 && !given.includes(0))) return false
  // A node that has given up the controller role keeps the registration of its last controller.
  for (const [id, controller] of image.controllers) {
    if (!image.brokers.has(id) && givenMinIsrOf(controller) === null) return false
  }
  return true
}

/** The number of replicas without those that a reassignment is adding. */
export function settledReplicasOf({ replicas, addingReplicas }: Replicas): number {
  const added = addingReplicas.length === 0 ? 0 : replicas.filter(id => addingReplicas.includes(id)).length
  return replicas.length - added
}

/** Replicas that a reassignment is adding do not count, so a move needs no more of them in sync than before. */
export function defaultMinIsrOf(partition: Replicas): number {
  return settledReplicasOf(partition) >= DEFAULT_REPLICAS ? 2 : 1
}

/** The min.insync.replicas of a partition. `configs` are its topic's own settings, and `setting` is the value that they
 *  give together with those of the brokers. The result may exceed the number of replicas. */
export function minIsrOf(
  image: MetadataImage,
  configs: ReadonlyMap<string, string>,
  partition: Replicas,
  setting: number
): number {
  const byDefault = defaultMinIsrOf(partition)
  return byDefault > setting && !configs.has(MIN_ISR) && isMinIsrUnset(image) ? byDefault : setting
}
