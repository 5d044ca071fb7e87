// What a cluster still lacks after `moldau quorum recover`, for `moldau doctor` and the metrics. Pure.
import type { BrokerId } from '../../protocol/types.ts'
import type { MetadataImage } from '../../replication/metadata/image.ts'
import { runsKafka } from '../../replication/metadata/programs.ts'
import { loweredMinIsrsOf, recoveryOffsetOf } from '../../replication/metadata/recovery-state.ts'
import type { BrokerConfig } from '../config/config.ts'

type QuorumSettings = Pick<BrokerConfig, 'voters' | 'bootstrapServers'>

export interface Redundancy {
  /** 0 if the cluster was never recovered. */
  readonly expectedVoters: number
  /** The nodes whose latest process has the controller role. */
  readonly controllerIds: readonly BrokerId[]
  /** The number of topics whose min.insync.replicas is still lowered. */
  readonly loweredTopics: number
}

export function redundancyOf(image: MetadataImage, settings: QuorumSettings): Redundancy {
  // A registration outlasts the removal of the role. Only moldau gives both roles the same incarnation id.
  const controllers = [...image.controllers.values()].filter(each => {
    const broker = image.brokers.get(each.controllerId)
    return broker === undefined || runsKafka(each) || broker.incarnationId === each.incarnationId
  })
  return {
    expectedVoters: recoveryOffsetOf(image) === 0 ? 0 : expectedVotersOf(image, settings),
    controllerIds: controllers.map(each => each.controllerId).sort((a, b) => a - b),
    loweredTopics: loweredMinIsrsOf(image).size
  }
}

/** As many as the settings name, and at least three, but no more than the cluster has machines. */
function expectedVotersOf(
  { brokers, controllers }: MetadataImage,
  { voters, bootstrapServers }: QuorumSettings
): number {
  const machines = new Set([...brokers.keys(), ...controllers.keys()].map(id => brokers.get(id)?.machine ?? id))
  const count = Math.min(Math.max(3, voters.length, bootstrapServers.length), machines.size)
  // An even number tolerates no more failures than the odd number below it.
  return count % 2 === 0 ? Math.max(1, count - 1) : count
}
