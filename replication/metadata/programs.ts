// Which program a node runs, according to its registration. moldau lists marks among the features that it supports:
// Kafka's controllers keep features that they do not know, also in their snapshots, but drop unknown tagged fields.
// Each start replaces a node's registration, so a node that goes back to Kafka loses its marks.
import type { BrokerId } from '../../protocol/types.ts'
import type { MetadataImage } from './image.ts'

interface Registration {
  readonly features: readonly { readonly name: string }[]
}

/** Releases up to 0.2.0 have no marks, and list exactly these features in this order. Kafka lists its own in the order
 *  of a hash table, which is another one. A snapshot by Kafka also reorders those of such a release, which then counts as
 *  Kafka until it registers again. That is the safe error. */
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
export const SINCE_PREVIOUS_RELEASE = mark('moldau.lists.queue.topics')
export const KNOWS_MIRRORS = mark('moldau.knows.mirrors')
/** The node knows topics that were promoted on their own, reversals, and new sources. */
export const MOVES_MIRRORS = mark('moldau.moves.mirrors')
/** The node answers pings and requests for committed metadata, and reports its health in heartbeats. */
export const KNOWS_HEALTH = mark('moldau.knows.health')
export const KNOWS_BACKUP_SNAPSHOTS = mark('moldau.knows.cuts')
export const KEEPS_TOPICS = mark('moldau.keeps.topics')
export const KNOWS_KAFKAJS = mark('moldau.knows.kafkajs')
/** The broker checks the stamps of forwarded requests. */
export const CHECKS_STAMPS = mark('moldau.checks.stamps')
export const FINDS_CONSUMERS = mark('moldau.finds.consumers')
/** The node knows ordered and paused share groups, and the pages of a share state. */
export const ORDERS_QUEUES = mark('moldau.orders.queues')
/** The broker applies delivery limits beyond Kafka's bounds (protocol/delivery-limit.ts). */
export const WIDENS_DELIVERY_LIMITS = mark('moldau.widens.delivery.limits')
/** The broker can reset the offsets of a share group and keep the state of earlier records. */
export const REWINDS_QUEUES = mark('moldau.rewinds.queues')
/** The node keeps the entries of queue-topics.ts up to date, and can keep the delays of jobs when it resets offsets. */
export const LISTS_QUEUE_TOPICS = mark('moldau.lists.queue.topics')
/** The broker knows the deferred starts of stopped groups (broker/groups/start-offsets.ts). */
export const DEFERS_STARTS = mark('moldau.defers.starts')
/** The node knows the entries of replacements.ts. */
export const REPLACES_TOPICS = mark('moldau.replaces.topics')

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

/** The first broker or voter without the mark, as in "broker 2", or null. */
export function nodeWithout(
  wanted: { name: string },
  image: MetadataImage,
  voters: readonly BrokerId[]
): string | null {
  for (const [id, broker] of image.brokers) if (!hasMark(broker, wanted)) return `broker ${id}`
  for (const id of voters) {
    const controller = image.brokers.has(id) ? undefined : image.controllers.get(id)
    if (controller && !hasMark(controller, wanted)) return `controller ${id}`
  }
  return null
}
