// Gives checkers access to a simulated node: its partitions, its metadata log, and its disk.

import type { Services } from '../../broker/handlers/services.ts'
import type { ImageParts } from './checkers/images.ts'
import type { ReadAt } from './mirror.ts'
import type { SimNode } from './node.ts'
import type { ReplicaView, Watched } from './watch.ts'

const METADATA_PARTITION = { topic: '__cluster_metadata', partition: 0 }

export class WatchedNode implements Watched {
  readonly #node: SimNode
  readonly readAt: ReadAt
  readonly durableAt: ReadAt
  #services: Services | null = null
  #metadata: ReplicaView | null = null
  #seen = { life: -1, events: -1 }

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

  /** True if the broker has handled an event since the last call. Otherwise its state is unchanged. */
  hasRun(): boolean {
    const { lives: life, process } = this.#node
    const events = process?.events ?? 0
    if (this.#seen.life === life && this.#seen.events === events) return false
    this.#seen = { life, events }
    return true
  }

  replicas(): ReplicaView[] {
    const replicas = this.#metadata === null ? [] : [this.#metadata]
    for (const partition of this.#services?.partitions.all() ?? []) replicas.push(partition)
    return replicas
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
