// Asks the leader for the cluster id, for a node with an empty directory. The metadata of a cluster that Apache Kafka has
// formatted does not contain the id until moldau has been its active controller.
import { METADATA_TOPIC_ID } from '../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import type { Uuid } from '../../protocol/types.ts'
import type { PeerLink } from '../net/peers.ts'
import type { Logger } from '../runtime/logger.ts'
import { FETCH_VERSION } from './follower.ts'
import type { Participant } from './participant.ts'

/** EndpointType.java */
const CONTROLLERS = 2

export class LeadersClusterId {
  readonly #participant: Participant
  readonly #logger: Logger
  #found: Uuid | null = null
  #isAsking = false
  #isTold = false

  constructor(participant: Participant, logger: Logger) {
    this.#participant = participant
    this.#logger = logger
  }

  get found(): Uuid | null {
    return this.#found
  }

  /** Makes one attempt, unless one is under way. The caller repeats it after each fetch. */
  async ask(): Promise<void> {
    const { addresses, peers, view } = this.#participant
    const address = view.leaderId < 0 || view.isLeader ? null : addresses.of(view.leaderId)
    if (address === null || this.#isAsking || this.#found !== null) return
    this.#isAsking = true
    try {
      this.#found = await this.#askAt(peers.talkingTo(address))
    } catch (error) {
      if (!isFailure(error)) throw error
    } finally {
      this.#isAsking = false
    }
  }

  async #askAt(link: PeerLink): Promise<Uuid | null> {
    const { errorCode, clusterId } = await link.send(describeCluster, 1, { endpointType: CONTROLLERS })
    if (errorCode === ErrorCode.NONE && clusterId !== '') return clusterId
    // That request needs the permission Alter, which a node may lack. Any fetch tells whether an id is the right one.
    const { cluster, view } = this.#participant
    const named = cluster.clusterId
    if (named !== null) {
      const partitions = [{ partition: 0, currentLeaderEpoch: view.epoch, lastFetchedEpoch: 0, partitionMaxBytes: 1 }]
      const request = { clusterId: named, topics: [{ topicId: METADATA_TOPIC_ID, partitions }] }
      if ((await link.send(fetch, FETCH_VERSION, request)).errorCode === ErrorCode.NONE) return named
    }
    const advice = "set moldau.cluster.id to the id that 'moldau cluster' shows"
    if (!this.#isTold) this.#logger.warn({ error: errorName(errorCode), tried: named, advice }, 'cluster-id-unknown')
    this.#isTold = true
    return null
  }
}
