// Gives a cluster that began as one node three voters, as soon as two further controllers run on other machines.
// Otherwise the metadata would have one copy, while the topics have three. Voters that someone has chosen stay: those
// of controller.quorum.voters, and those of a cluster that is at kraft.version 1 already.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { type BrokerId, ZERO_UUID } from '../../protocol/types.ts'
import { type Outcome, refused } from '../../replication/controller/decision.ts'
import { decideUpdateFeatures } from '../../replication/controller/features/update-features.ts'
import { REPLICA_STATE } from '../../replication/metadata/feature-state.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { isOfOldRelease, kafkaNodes, markedMachineOf, runsKafka } from '../../replication/metadata/programs.ts'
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
  const added: Voter[] = []
  for (const { nodeId, directoryId } of fetching.toSorted((left, right) => left.nodeId - right.nodeId)) {
    const controller = image.controllers.get(nodeId)
    if (!controller || runsKafka(controller) || isOfOldRelease(controller)) continue
    if (controller.endPoints.length === 0 || directoryId === ZERO_UUID) continue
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

  const add = async (voters: readonly Voter[]): Promise<Outcome | null> => {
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
  const check = async (): Promise<void> => {
    const { role, timeouts } = metadataLog.quorum
    const observers = role.kind === 'leader' ? [...role.observers.values()] : []
    const fetching = observers.filter(each => clock.monotonicMs() - each.lastFetchMs < timeouts.fetchMs)
    const voters = isDue() ? nextVoters(metadata.image, metadataLog.voters, fetching) : []
    const why = voters.length === 0 ? null : ((await add(voters))?.errorMessage ?? null)
    if (why !== null && why !== lastRefusal) logger.warn({ why }, 'voter-change-refused')
    lastRefusal = why
    if (isFinished())
      await controller.decideUnlimited(image => ({ records: [growingEntry.record(image, null)], response: null }))
  }
  const hasBegun = (): boolean => growingEntry.read(metadata.image) !== null
  const isFinished = (): boolean => controller.isActive && metadataLog.voters.length >= VOTERS && hasBegun()
  const isDue = (): boolean => {
    const { image } = metadata
    if (!mayGrow || !controller.isActive || image.controllers.size < VOTERS) return false
    const isUnchosen = hasBegun() || (metadataLog.voterSet.kraftVersion === 0 && metadataLog.isOnlyVoter)
    // The snapshots of Kafka's nodes would lack the entry.
    return isUnchosen && kafkaNodes(image, metadataLog.voters).length === 0
  }
  const schedule = (): void => {
    if (timer !== null || !(isDue() || isFinished())) return
    timer = clock.after(CHECK_MS, async () => {
      await check().catch(error => {
        if (!isFailure(error)) logger.error({ err: error }, 'voter-change-refused')
      })
      timer = null
      schedule()
    })
  }
  controller.onActivation(schedule)
  metadata.onChange(schedule)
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
