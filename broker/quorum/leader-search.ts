// Finds the leader for a node that gets no BeginQuorumEpoch request: an observer, or a voter with an outdated voter
// set. Sends a Fetch request to every known controller, because each response names the leader. The requests run in
// parallel, so that an unresponsive controller does not delay the search.

import { METADATA_TOPIC_ID } from '../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import type { ResponseOf } from '../../protocol/schema.ts'
import type { BrokerId, LeaderEpoch } from '../../protocol/types.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import { addressText } from '../config/endpoints.ts'
import type { Address } from '../net/network.ts'
import type { QuorumAddresses } from './addresses.ts'
import { FETCH_VERSION } from './follower.ts'
import type { HistoryCheck } from './history-check.ts'
import type { NamedCluster } from './named-cluster.ts'
import { type QuorumPeers, troubleOf } from './peers.ts'
import type { QuorumRunner } from './runner.ts'
import type { CommittedEnd } from './stored/committed-end.ts'

export interface LeaderSearchOptions {
  readonly nodeId: BrokerId
  readonly quorum: Quorum
  readonly addresses: QuorumAddresses
  readonly peers: QuorumPeers
  readonly cluster: NamedCluster
  readonly runner: QuorumRunner
  readonly history: HistoryCheck
  readonly committed: CommittedEnd
  /** Called with one address when most controllers report another cluster id. */
  readonly onForeign: (address: string) => void
}

const FOREIGN = 'it belongs to another cluster'

export class LeaderSearch {
  readonly #o: LeaderSearchOptions
  /** The addresses with a request in flight. */
  readonly #asked = new Set<string>()
  readonly #results = new Map<string, string>()

  constructor(o: LeaderSearchOptions) {
    this.#o = o
  }

  /** For each address, a description of the last result, for messages. */
  get results(): ReadonlyMap<string, string> {
    const texts = this.#o.addresses.all.map(addressText)
    return new Map(texts.map(text => [text, this.#results.get(text) ?? 'no response yet']))
  }

  /** Called when a leader has accepted a fetch. Clears the results, so that they do not affect a later search. */
  forget(): void {
    this.#results.clear()
  }

  async search(epoch: LeaderEpoch): Promise<void> {
    await Promise.all(this.#o.addresses.all.map(address => this.#ask(address, epoch)))
  }

  async #ask(address: Address, currentLeaderEpoch: LeaderEpoch): Promise<void> {
    const { cluster, committed, peers, onForeign } = this.#o
    const text = addressText(address)
    if (this.#asked.has(text)) return
    this.#asked.add(text)
    // The request has no replica id, so the leader does not record its fetch offset as this node's progress.
    const partition = { partition: 0, currentLeaderEpoch, fetchOffset: 0, lastFetchedEpoch: 0, partitionMaxBytes: 1 }
    const request = {
      clusterId: cluster.own,
      committedMetadata: committed.announced,
      topics: [{ topicId: METADATA_TOPIC_ID, partitions: [partition] }]
    }
    try {
      this.#results.set(text, this.#take(address, await peers.talkingTo(address).send(fetch, FETCH_VERSION, request)))
    } catch (error) {
      if (!isFailure(error)) throw error
      this.#results.set(text, troubleOf(error))
    } finally {
      this.#asked.delete(text)
    }
    if (this.#results.get(text) !== FOREIGN) return
    const results = [...this.results.values()]
    if (results.filter(each => each === FOREIGN).length > results.length / 2) onForeign(text)
  }

  /** Passes a reported leader to the quorum, and returns a description of the result for messages. */
  #take(address: Address, { errorCode, responses, nodeEndpoints }: ResponseOf<typeof fetch>): string {
    const { addresses, nodeId, quorum, runner } = this.#o
    const partition = responses[0]?.partitions[0]
    if (errorCode === ErrorCode.INCONSISTENT_CLUSTER_ID) return FOREIGN
    this.#o.history.noteResponse(errorCode)
    if (errorCode !== ErrorCode.NONE || !partition) return `it responds with ${errorName(errorCode)}`
    const { leaderId, leaderEpoch: epoch } = partition.currentLeader
    if (epoch < 0) return 'it is not a controller listener'
    // Do not tell the quorum about a newer epoch that has no leader: the election in that epoch may fail, and the
    // previous leader may then continue to lead.
    if (leaderId < 0) return 'it knows no leader'
    if (leaderId === nodeId) return `its leader has this node's id, ${nodeId}`
    // Ignore this leader if a static voter has this node's id, because the leader would mistake this observer's fetches
    // for the fetches of that voter.
    if (quorum.voterSet.kraftVersion === 0 && nodeEndpoints.some(each => each.nodeId === nodeId)) {
      return `it knows a voter with this node's id, ${nodeId}: change node.id, or set controller.quorum.voters`
    }
    const isLeader = partition.errorCode === ErrorCode.NONE
    if (isLeader) addresses.note(partition.currentLeader, address, true)
    else addresses.reportedIn(nodeEndpoints, partition.currentLeader)
    runner.take({ kind: 'leader-told', from: isLeader ? leaderId : -1, epoch, leaderId })
    return `it names node ${leaderId} as the leader`
  }
}
