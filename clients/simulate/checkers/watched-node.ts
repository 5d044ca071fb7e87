// Gives checkers access to a simulated node: its partitions, its metadata log, and its disk.

import type { Services } from '../../../broker/handlers/base/services.ts'
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import type { SimNode } from '../world/node.ts'
import type { ImageParts } from './images.ts'
import type { ReadAt } from './replicas/mirror.ts'
import { voterKey } from './replicas/voter-keys.ts'
import type { QuorumView } from './voters.ts'
import type { ReplicaView, Watched } from './watch.ts'

const METADATA_PARTITION = { topic: METADATA_TOPIC, partition: 0 }

export class WatchedNode implements Watched {
  readonly #node: SimNode
  readonly readAt: ReadAt
  readonly durableAt: ReadAt
  #services: Services | null = null
  #metadata: ReplicaView | null = null
  #keys: (Pick<QuorumView, 'self' | 'voters'> & { readonly voterSet: object }) | null = null

  constructor(node: SimNode) {
    this.#node = node
    this.readAt = (path, buffer, position) => node.disk.readAt(path, buffer, position)
    this.durableAt = (path, buffer, position) => node.disk.durableAt(path, buffer, position)
  }

  get nodeId(): number {
    return this.#node.id
  }

  get life(): number {
    return this.#node.lives
  }

  /** True if the node has a broker to examine. */
  get isThere(): boolean {
    const { services } = this.#node
    if (services !== this.#services) {
      this.#services = services
      this.#metadata = services === null ? null : metadataOf(services)
    }
    return services !== null
  }

  replicas(): ReplicaView[] {
    const replicas = this.#metadata === null ? [] : [this.#metadata]
    for (const partition of this.#services?.partitions.all() ?? []) replicas.push(partition)
    return replicas
  }

  get quorum(): QuorumView {
    const { quorum } = (this.#services as Services).controller.metadataLog
    const { nodeId, directoryId, voterSet, epoch, role, logEndOffset } = quorum
    // A leader has voted for itself, but its `votedId` does not show that vote, so it is filled in here.
    const votedId = role.kind === 'leader' ? nodeId : quorum.votedId
    const electedBy = role.kind === 'leader' ? role.grantingVoters : []
    if (this.#keys?.voterSet !== voterSet) {
      const voters = voterSet.voters.map(each => voterKey(each.nodeId, each.directoryId))
      this.#keys = { voterSet, self: voterKey(nodeId, directoryId), voters }
    }
    return { self: this.#keys.self, voters: this.#keys.voters, epoch, votedId, electedBy, logEndOffset }
  }

  get image(): Services['metadata']['image'] | null {
    return this.#services?.metadata.image ?? null
  }

  imageParts(): ImageParts {
    const image = this.image
    if (image === null) return {}
    const { features, brokers, controllers, clientQuotas, scramCredentials, acls, delegationTokens } = image
    const configs = [...image.configResources()].map(({ resourceType, resourceName }): [string, unknown] => {
      return [`${resourceType} ${resourceName}`, image.configs(resourceType, resourceName)]
    })
    return {
      features,
      brokers,
      controllers,
      topics: image.topicsById,
      configs: new Map(configs),
      clientQuotas,
      scramCredentials,
      acls,
      delegationTokens,
      nextProducerId: image.nextProducerId
    }
  }

  get imageVersion(): number {
    return this.#services?.metadata.endOffset ?? -1
  }
}

function metadataOf({ controller, catalog }: Services): ReplicaView | null {
  const { metadataLog } = controller
  const log = catalog.get(METADATA_PARTITION)
  if (log === undefined) return null
  return {
    topicPartition: METADATA_PARTITION,
    log,
    get isLeader() {
      return metadataLog.isLeader
    },
    get leaderEpoch() {
      return metadataLog.leaderEpoch
    },
    get highWatermark() {
      return metadataLog.highWatermark
    },
    get lastStableOffset() {
      return metadataLog.highWatermark
    }
  }
}
