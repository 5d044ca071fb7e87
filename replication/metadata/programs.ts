// Which program a node runs, according to its registration. moldau lists marks among the features that it supports:
// Kafka's controllers keep features that they do not know, also in their snapshots, but drop unknown tagged fields.
// Each start replaces a node's registration, so a node that goes back to Kafka loses its marks.
import type { BrokerId } from '../../protocol/types.ts'
import type { MetadataImage } from './image.ts'

interface Registration {
  readonly features: readonly { readonly name: string }[]
}

/** The stored registrations of releases up to 0.2.0 have no marks, and list exactly these features in this order.
 *  Kafka lists its own in the order of a hash table, which is another one. A snapshot by Kafka also reorders those of
 *  such a release, which then counts as Kafka until it registers again. That is the safe error. */
const FEATURES_OF_UNMARKED_RELEASES = [
  'metadata.version',
  'kraft.version',
  'eligible.leader.replicas.version',
  'group.version',
  'transaction.version',
  'share.version',
  'streams.version'
].join()

/** 3.7-IV0 */
const LEVEL_WITH_REGISTERED_CONTROLLERS = 15

export function runsKafka({ features }: Registration): boolean {
  if (features.some(({ name }) => name.startsWith('moldau.'))) return false
  return features.map(({ name }) => name).join() !== FEATURES_OF_UNMARKED_RELEASES
}

/** Whether a release of moldau before PREVIOUS_RELEASE has made this registration. Such a node is refused, so a
 *  stored registration only shows that the node has not started since an upgrade with a full stop. */
export function isOfOldRelease(registration: Registration): boolean {
  return !hasMark(registration, SINCE_PREVIOUS_RELEASE) && !runsKafka(registration)
}

/** The registered brokers, running or not, and the voters whose last start was one of Kafka, in ascending order. A voter
 *  that has not registered yet does not count. Where controllers cannot register, one that is no broker may be Kafka. */
export function kafkaNodes(image: MetadataImage, voters: readonly BrokerId[]): BrokerId[] {
  const found = new Set<BrokerId>()
  for (const [id, broker] of image.brokers) if (runsKafka(broker)) found.add(id)
  for (const id of voters) {
    const controller = image.controllers.get(id)
    const isHidden = image.metadataVersion < LEVEL_WITH_REGISTERED_CONTROLLERS && !image.brokers.has(id)
    if (controller ? runsKafka(controller) : isHidden) found.add(id)
  }
  return [...found].sort((a, b) => a - b)
}

/** For what is off until the last of Kafka's nodes has left. Returns null if none is left. The caller puts the name of
 *  the refused thing and a colon in front. */
export function kafkaNodeRefusal(image: MetadataImage, voters: readonly BrokerId[]): string | null {
  const ids = kafkaNodes(image, voters)
  if (ids.length === 0) return null
  if (ids.every(id => !image.brokers.has(id) && !image.controllers.has(id)))
    return `only moldau has this, and at this metadata.version controller ${ids[0]} may be Apache Kafka; run 'moldau features upgrade'`
  const who = ids.length === 1 ? `node ${ids[0]} runs` : `nodes ${ids.join(', ')} run`
  return `only moldau has this, and ${who} Apache Kafka; finish the migration first, and unregister brokers that are gone`
}

/**
 * Whether a starting broker may remove its previous registration, to end the wait for that registration's session. From
 * 4.0 on, Kafka's controller keeps the session after a controlled shutdown, and refuses a new process until it expires.
 *
 * The epoch proves that the registration is that of this directory's last process. A fenced broker cannot enter an
 * in-sync set or become an eligible leader, so if it is in neither, the removal changes no partition.
 */
export function mayDropRegistration(image: MetadataImage, brokerId: BrokerId, previousBrokerEpoch: number): boolean {
  const broker = image.brokers.get(brokerId)
  if (!broker?.fenced || broker.brokerEpoch !== previousBrokerEpoch) return false
  if (![...image.controllers.values()].some(runsKafka)) return false
  for (const { partitions } of image.topicsById.values()) {
    if (partitions.some(({ isr, elr, lastKnownElr }) => [...isr, ...elr, ...lastKnownElr].includes(brokerId)))
      return false
  }
  return true
}

/** Only for registrations. A mark never gets a level. */
export const mark = (name: string) => ({ name, minSupportedVersion: 0, maxSupportedVersion: 1 })
/** Every broker and controller has this from PREVIOUS_RELEASE on. */
export const SINCE_PREVIOUS_RELEASE = mark('moldau.widens.delivery.limits')
/** By these, a release accepts a node or refuses it as too old. */
export const RELEASE_MARKS = [
  // The previous release requires this one.
  mark('moldau.lists.queue.topics'),
  SINCE_PREVIOUS_RELEASE,
  // The next release will require this one.
  mark('moldau.since.0.9.0')
]
/** The node answers pings and requests for committed metadata, and reports its health in heartbeats. */
export const KNOWS_HEALTH = mark('moldau.knows.health')
export const KNOWS_KAFKAJS = mark('moldau.knows.kafkajs')
/** The broker checks the stamps of forwarded requests. */
export const CHECKS_STAMPS = mark('moldau.checks.stamps')
/** The broker serves all partitions to stock kafkajs, and takes stamps inside a Produce request. */
export const IS_GATEWAY = mark('moldau.is.gateway')
export const FINDS_CONSUMERS = mark('moldau.finds.consumers')

const MACHINE_PREFIX = 'moldau.machine='

/** Carries a controller's moldau.machine, for which ControllerRegistration has no field. */
export function machineMarks(machine: string | null) {
  return machine === null ? [] : [mark(MACHINE_PREFIX + machine)]
}

export function markedMachineOf({ features }: Registration): string | null {
  return features.find(({ name }) => name.startsWith(MACHINE_PREFIX))?.name.slice(MACHINE_PREFIX.length) ?? null
}

export function hasMark({ features }: Registration, { name }: { name: string }): boolean {
  return features.some(each => each.name === name)
}

/** The first broker or voter whose registration matches, as in "broker 2", or null. */
export function firstNode(
  image: MetadataImage,
  voters: readonly BrokerId[],
  matches: (registration: Registration) => boolean
): string | null {
  for (const [id, broker] of image.brokers) if (matches(broker)) return `broker ${id}`
  for (const id of voters) {
    const controller = image.brokers.has(id) ? undefined : image.controllers.get(id)
    if (controller && matches(controller)) return `controller ${id}`
  }
  return null
}

export function hasKafkaBroker(image: MetadataImage): boolean {
  return image.brokers.values().some(runsKafka)
}
