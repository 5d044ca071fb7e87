// One of the two clusters, with an administrator who uses the other features on the mirrored topics.
import type { Services } from '../../../broker/handlers/base/services.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { isCompacted, type Topic, WHOLE_TOPICS } from '../checkers/mirrored-topics.ts'
import { DirectoryMover } from '../models/admin/directory-mover.ts'
import { ArchiveAdmin } from '../models/archives/archive-admin.ts'
import { askUntil } from '../models/delivery.ts'
import { Courier, type Room } from '../world/courier.ts'
import { BROKER_PORT } from '../world/layout.ts'
import { BYTES_PER_SECOND } from '../world/mirror-mix.ts'
import type { SimNode } from '../world/node.ts'
import type { SimClient } from '../world/world.ts'
import { READER } from './reader.ts'

const RETRY_MS = 500
const TIMEOUT_MS = 4000
const UNDELETE_MS = 15_000
const TIERED = { 'remote.storage.enable': true, 'local.retention.bytes': 1500 }

export class Side {
  readonly nodes: readonly SimNode[]
  readonly room: Room & SimClient
  /** A deleted topic gets no new replicas, so no second disk may be lost meanwhile. */
  isUndeleting = false
  #newest: Services['metadata'] | null = null

  constructor(nodes: readonly SimNode[], client: SimClient) {
    this.nodes = nodes
    this.room = { ...client, bootstrap: new Map(nodes.map(({ id, host }) => [id, { host, port: BROKER_PORT }])) }
  }

  /** In the newest metadata so far. */
  idOf(topic: string): Uuid | undefined {
    for (const { services } of this.nodes)
      if (services !== null && services.metadata.endOffset > (this.#newest?.endOffset ?? -1))
        this.#newest = services.metadata
    return this.#newest?.image.topicsByName.get(topic)?.topicId
  }

  /** Limits each consumer but the one that checks. */
  async setQuota(): Promise<void> {
    const entries = [null, READER].map(entityName => ({
      entity: [{ entityType: 'client-id', entityName }],
      ops: [{ key: 'consumer_byte_rate', value: entityName === null ? BYTES_PER_SECOND : 1e9 }]
    }))
    await askUntil(new Courier(this.room, 'admin'), alterClientQuotas, 1, { entries }, response =>
      response.entries.every(each => each.errorCode === ErrorCode.NONE)
    )
  }

  /** Tiers about half of the topics that allow it. The others are only backed up. */
  async tier(): Promise<void> {
    const { clock, random } = this.room
    const admin = new ArchiveAdmin(new Courier(this.room, 'admin'))
    for (const topic of [...WHOLE_TOPICS.filter(each => !isCompacted(each)), 'trimmed']) {
      await pause(clock, random.below(5000))
      if (random.isOneIn(2)) await admin.configure({ topic }, TIERED)
    }
  }

  /** Moves replicas between brokers and between directories. */
  async move(replicationFactor: number, goesOn: () => boolean): Promise<void> {
    const { clock, random } = this.room
    const admin = new ArchiveAdmin(new Courier(this.room, 'admin'))
    const mover = new DirectoryMover(new Courier(this.room, 'mover'), this.nodes[0]!.plan.directories, 8)
    const reassign = async (): Promise<void> => {
      for (; goesOn(); await pause(clock, random.below(10_000)))
        await admin.move({ topic: random.pick(WHOLE_TOPICS), replicationFactor })
      mover.stop()
    }
    await Promise.all([mover.run(), reassign()])
  }

  /** Goes by the id, because a request without an answer may arrive when the name belongs to another topic. */
  async delete(topic: string): Promise<void> {
    const topicId = this.idOf(topic)
    const courier = new Courier(this.room, 'admin')
    for (; topicId !== undefined && this.idOf(topic) === topicId; await pause(this.room.clock, RETRY_MS))
      await courier.askAny(deleteTopics, 6, { topics: [{ topicId }], timeoutMs: TIMEOUT_MS }, TIMEOUT_MS)
    courier.close()
  }

  async deleteAndUndelete(topic: Topic): Promise<void> {
    const { clock, random } = this.room
    this.isUndeleting = true
    const topicId = this.idOf(topic)!
    await this.delete(topic)
    await pause(clock, random.below(8000))
    void this.#keepUndeleted(topic, topicId)
    while (this.idOf(topic) === undefined) await pause(clock, RETRY_MS)
    this.isUndeleting = false
  }

  /** Never ends, because a late request may delete the topic again. */
  async #keepUndeleted(name: Topic, topicId: Uuid): Promise<void> {
    const courier = new Courier(this.room, 'admin')
    const undeleteRequest = [{ action: 'undelete', name, topicId, newName: name }] as const
    for (; ; await pause(this.room.clock, RETRY_MS))
      if (this.idOf(name) === undefined) await courier.askAny(describeCluster, 2, { undeleteRequest }, UNDELETE_MS)
  }
}
