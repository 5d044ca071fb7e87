// Gives a cluster that began as one node three voters, as soon as two further controllers run on other machines.
// Otherwise the metadata would have one copy, while the topics have three. Voters that someone has chosen stay: those
// of controller.quorum.voters, and those of a cluster that was at kraft.version 1 before a second controller came.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { type BrokerId, ZERO_UUID } from '../../protocol/types.ts'
import { combinedVoters } from '../../replication/controller/activation.ts'
import { isActive, type Outcome, refused } from '../../replication/controller/decision.ts'
import { decideUpdateFeatures } from '../../replication/controller/features/update-features.ts'
import { REPLICA_STATE } from '../../replication/metadata/feature-state.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { isOfOldRelease, kafkaNodes, markedMachineOf, runsKafka } from '../../replication/metadata/programs.ts'
import type { MetadataRecord } from '../../replication/metadata/records.ts'
import type { Replica } from '../../replication/quorum/state.ts'
import { KRAFT_VERSION, type Voter, voterOf } from '../../replication/quorum/voters.ts'
import type { BrokerConfig } from '../config/config.ts'
import { allowsJoining } from '../quorum/setup.ts'
import { CHANGE_LIMIT_MS } from '../quorum/voter-requests.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Controller } from './controller.ts'

/** The smallest quorum that tolerates a failure. */
const VOTERS = 3
const CHECK_MS = 250
/** The upgradeType of UpdateFeatures. */
const UPGRADE = 1

/** Exists from before the upgrade of kraft.version until the quorum has three voters, so that a controller can tell an
 *  interrupted growth from voters that someone has chosen. */
export const growingEntry = REPLICA_STATE.entry<true>('quorum', 'is-growing')

/** Exists in a cluster that began as one node, so that its quorum also grows after voters were replaced or removed. It
 *  lists the nodes that are not to be added, because someone may have removed them or has done without them. */
const passedEntry = REPLICA_STATE.entry<readonly BrokerId[]>('quorum', 'passed-over')

/** The next value of `passedEntry`: every registered node that has been a voter, or has run beside three voters. */
export function passedNodes(
  controllerIds: readonly BrokerId[],
  voterIds: readonly BrokerId[],
  earlier: readonly BrokerId[]
): BrokerId[] {
  const passed = controllerIds.filter(id => voterIds.length >= VOTERS || earlier.includes(id))
  return [...new Set([...passed, ...voterIds])].sort((left, right) => left - right)
}

/** The name of a controller's machine, or its node id if it names none. Null if that is not known. */
function machineOf(image: MetadataImage, nodeId: BrokerId): string | BrokerId | null {
  const controller = image.controllers.get(nodeId)
  return controller ? (markedMachineOf(controller) ?? nodeId) : null
}

/** The nodes to add, or none if they would not make three voters. `fetching` are the observers that are running. */
export function nextVoters(
  image: MetadataImage,
  voterIds: readonly BrokerId[],
  fetching: readonly Pick<Replica, 'nodeId' | 'directoryId'>[]
): Voter[] {
  const machines = new Set(voterIds.map(nodeId => machineOf(image, nodeId)))
  const passed = passedEntry.read(image) ?? []
  const added: Voter[] = []
  for (const { nodeId, directoryId } of fetching.toSorted((left, right) => left.nodeId - right.nodeId)) {
    const controller = image.controllers.get(nodeId)
    if (!controller || runsKafka(controller) || isOfOldRelease(controller)) continue
    if (controller.endPoints.length === 0 || directoryId === ZERO_UUID || passed.includes(nodeId)) continue
    // Otherwise a machine that is shutting down and one that is starting would make three.
    if (combinedVoters(image, [nodeId], false).length > 0 && !isActive(image.brokers.get(nodeId))) continue
    const machine = machineOf(image, nodeId)
    if (machines.has(machine)) continue
    machines.add(machine)
    added.push(voterOf(nodeId, directoryId, controller.endPoints))
  }
  const missing = Math.max(0, VOTERS - voterIds.length)
  return added.length < missing ? [] : added.slice(0, missing)
}

interface GrowthParts {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
}

export function growQuorum(controller: Controller, { config, clock, logger }: GrowthParts): void {
  const mayGrow = config.voters.length === 0 && allowsJoining(config)
  const { metadata, metadataLog } = controller
  let timer: Timer | null = null
  let lastRefusal: string | null = null

  const logUnlessFailure = (error: unknown): void => {
    if (!isFailure(error)) logger.error({ err: error }, 'voter-change-refused')
  }
  const check = async (): Promise<void> => {
    const { role, timeouts } = metadataLog.quorum
    const observers = role.kind === 'leader' ? [...role.observers.values()] : []
    const fetching = observers.filter(each => clock.monotonicMs() - each.lastFetchMs < timeouts.fetchMs)
    const voters = isDue() ? nextVoters(metadata.image, metadataLog.voters, fetching) : []
    const why = voters.length === 0 ? null : ((await add(controller, voters))?.errorMessage ?? null)
    if (why !== null && why !== lastRefusal) logger.warn({ why }, 'voter-change-refused')
    lastRefusal = why
    if (isFinished())
      await controller.decideUnlimited(image => ({ records: [growingEntry.record(image, null)], response: null }))
  }
  const hasBegun = (): boolean => growingEntry.read(metadata.image) !== null
  const isFinished = (): boolean => controller.isActive && metadataLog.voters.length >= VOTERS && hasBegun()
  const isDue = (): boolean => {
    const { image } = metadata
    if (image.controllers.size < VOTERS || metadataLog.voters.length >= VOTERS || !isUnchosen(image)) return false
    const passed = passedEntry.read(image) ?? []
    return image.controllers.keys().some(id => !passed.includes(id))
  }
  const isUnchosen = (image: MetadataImage): boolean => mayGrow && hasUnchosenVoters(controller, image)
  const passedChange = (image: MetadataImage): MetadataRecord[] => {
    if (!isUnchosen(image)) return []
    const earlier = passedEntry.read(image) ?? []
    const passed = passedNodes([...image.controllers.keys()], metadataLog.voters, earlier)
    return `${passed}` === `${earlier}` ? [] : [passedEntry.record(image, passed)]
  }
  const schedule = (): void => {
    if (passedChange(metadata.image).length > 0)
      controller.decideUnlimited(image => ({ records: passedChange(image), response: null })).catch(logUnlessFailure)
    if (timer !== null || !(isDue() || isFinished())) return
    timer = clock.after(CHECK_MS, async () => {
      await check().catch(logUnlessFailure)
      timer = null
      schedule()
    })
  }
  controller.onActivation(schedule)
  metadata.onChange(schedule)
}

/** False on a node that is not the active controller. A node that has always been alone needs no entry. */
function hasUnchosenVoters({ isActive: isLeading, metadataLog }: Controller, image: MetadataImage): boolean {
  if (!isLeading) return false
  const isFirst = metadataLog.voterSet.kraftVersion === 0 && metadataLog.isOnlyVoter && image.controllers.size > 1
  const hasEntry = growingEntry.read(image) !== null || passedEntry.read(image) !== null
  // The snapshots of Kafka's nodes would lack the entries.
  return (isFirst || hasEntry) && kafkaNodes(image, metadataLog.voters).length === 0
}

async function add(controller: Controller, voters: readonly Voter[]): Promise<Outcome | null> {
  const { metadataLog } = controller
  // Two voters tolerate fewer failures than one, so neither is added unless both can be.
  for (const voter of voters) {
    const unreachable = await metadataLog.voterRequests.checkAddress(voter)
    if (unreachable) return unreachable
  }
  if (metadataLog.kraftVersion === 0) {
    const outcome = await upgrade(controller)
    if (outcome.errorCode !== ErrorCode.NONE) return outcome
  }
  for (const { nodeId: voterId, directoryId: voterDirectoryId, endpoints } of voters) {
    const key = { clusterId: null, voterId, voterDirectoryId, listeners: [...endpoints] }
    const outcome = await metadataLog.voterRequests.onAdd({
      ...key,
      timeoutMs: CHANGE_LIMIT_MS,
      ackWhenCommitted: true
    })
    if (outcome.errorCode !== ErrorCode.NONE && outcome.errorCode !== ErrorCode.DUPLICATE_VOTER) return outcome
  }
  return null
}

async function upgrade(controller: Controller): Promise<Outcome> {
  const { metadataLog } = controller
  const featureUpdates = [{ feature: KRAFT_VERSION, maxVersionLevel: 1, upgradeType: UPGRADE, allowDowngrade: false }]
  const trial = { featureUpdates, timeoutMs: CHANGE_LIMIT_MS, validateOnly: true }
  const checked = await controller.decide((image, rules) => decideUpdateFeatures(image, trial, metadataLog, rules))
  if (checked.errorCode) return refused(checked.errorCode, checked.errorMessage ?? 'kraft.version cannot be raised')
  await controller.decideUnlimited(image => ({ records: [growingEntry.record(image, true)], response: null }))
  return await metadataLog.voterRequests.change({ kind: 'upgrade', registered: new Map() })
}
