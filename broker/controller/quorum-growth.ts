// Gives a cluster that began as one node three voters, as soon as two further controllers run on other machines.
// Otherwise the metadata would have one copy, while the topics have three. Voters that someone has chosen stay: those
// of controller.quorum.voters, and those of a cluster that is at kraft.version 1 already.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { type BrokerId, ZERO_UUID } from '../../protocol/types.ts'
import { type Outcome, refused } from '../../replication/controller/decision.ts'
import { decideUpdateFeatures } from '../../replication/controller/features/update-features.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { runsKafka } from '../../replication/metadata/programs.ts'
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

/** The nodes to add, or none if they would not make three voters. `fetching` are the observers that are running. */
export function nextVoters(
  image: MetadataImage,
  voterIds: readonly BrokerId[],
  fetching: readonly Pick<Replica, 'nodeId' | 'directoryId'>[]
): Voter[] {
  const machineOf = (nodeId: BrokerId) => image.brokers.get(nodeId)?.machine ?? nodeId
  const machines = new Set(voterIds.map(machineOf))
  const added: Voter[] = []
  for (const { nodeId, directoryId } of fetching.toSorted((left, right) => left.nodeId - right.nodeId)) {
    const controller = image.controllers.get(nodeId)
    if (!controller || runsKafka(controller) || controller.endPoints.length === 0 || directoryId === ZERO_UUID) continue
    if (machines.has(machineOf(nodeId))) continue
    machines.add(machineOf(nodeId))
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
  if (config.voters.length > 0 || !allowsJoining(config)) return
  const { metadata, metadataLog } = controller
  let timer: Timer | null = null
  /** True from this process's upgrade of kraft.version until the quorum has three voters. */
  let hasBegun = false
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
      hasBegun = true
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
  }
  const isDue = (): boolean => {
    hasBegun &&= metadataLog.voters.length < VOTERS
    const isUnchosen = hasBegun || (metadataLog.voterSet.kraftVersion === 0 && metadataLog.isOnlyVoter)
    return controller.isActive && isUnchosen && metadata.image.controllers.size >= VOTERS
  }
  const schedule = (): void => {
    if (!isDue() || timer !== null) return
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
  return await metadataLog.voterRequests.change({ kind: 'upgrade', registered: new Map() })
}
