// Handles requests of other voters: checks them as KafkaRaftClient.java does, passes them to the quorum, and responds
// when the quorum returns a response. The quorum returns a response only after this node's vote and epoch are on the
// disk.

import { METADATA_TOPIC } from '../../protocol/constants.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { beginQuorumEpoch } from '../../protocol/messages/begin-quorum-epoch.ts'
import type { endQuorumEpoch } from '../../protocol/messages/end-quorum-epoch.ts'
import type { vote } from '../../protocol/messages/vote.ts'
import type { RequestOf, ResponseDraft } from '../../protocol/schema.ts'
import type { BrokerId, Offset, Uuid } from '../../protocol/types.ts'
import { type Effect, epochEnded, type Input } from '../../replication/quorum/inputs.ts'
import { isVoter } from '../../replication/quorum/roles.ts'
import type { Quorum } from '../../replication/quorum/state.ts'
import type { QuorumAddresses } from './addresses.ts'
import type { Call } from './founding.ts'
import type { HistoryCheck } from './history-check.ts'
import type { Identity } from './identify.ts'
import type { NamedCluster } from './named-cluster.ts'
import type { CommittedEnd } from './stored/committed-end.ts'

type Answer = Omit<Extract<Effect, { kind: 'response' }>, 'kind' | 'token'>

export interface AnswersOptions {
  readonly nodeId: BrokerId
  readonly quorum: Quorum
  readonly recoveryOffset: () => Offset
  readonly addresses: QuorumAddresses
  readonly cluster: NamedCluster
  readonly history: HistoryCheck
  readonly committed: CommittedEnd
  readonly mayFoundCluster: () => boolean
  readonly take: (input: Input) => void
  readonly onCall: (call: Call) => void
  /** The current leader and epoch, for error responses that are sent without consulting the quorum logic. */
  readonly view: () => { readonly epoch: number; readonly leaderId: BrokerId }
}

interface Asked<P> {
  readonly clusterId: string | null
  readonly topics: readonly { readonly topicName: string; readonly partitions: readonly P[] }[]
}

type Addressed = Pick<RequestOf<typeof vote>, 'voterId' | 'committedMetadata'>

export class QuorumAnswers {
  /** The log end offset in each node's last Vote request, for messages to the operator. */
  readonly logEnds = new Map<BrokerId, Offset>()
  readonly #o: AnswersOptions
  readonly #waiting = new Map<number, (answer: Answer) => void>()
  #token = 0
  #isClosed = false

  constructor(o: AnswersOptions) {
    this.#o = o
  }

  async onVote(request: RequestOf<typeof vote>): Promise<ResponseDraft<typeof vote>> {
    const candidacy = request.topics[0]?.partitions[0]
    if (candidacy) this.#noteCall(candidacy.lastOffsetEpoch, request, candidacy.voterDirectoryId)
    const asked = this.#only(request)
    if (typeof asked === 'number') return { errorCode: asked }
    const errorCode = this.#o.history.appliesTo(request) ? await this.#o.history.refusalOf(request) : ErrorCode.NONE
    if (errorCode !== ErrorCode.NONE) return { errorCode }
    const { replicaId: candidateId, replicaEpoch: epoch, lastOffset, lastOffsetEpoch, preVote: isPreVote } = asked
    const isIllegal = isPreVote ? lastOffsetEpoch > epoch : lastOffsetEpoch >= epoch
    const { cluster, quorum, recoveryOffset } = this.#o
    if (isVoter(quorum, candidateId)) this.logEnds.set(candidateId, lastOffset)
    cluster.hear(candidateId, request.clusterId)
    const { replicaDirectoryId: candidateDirectoryId, voterDirectoryId } = asked
    const about = { candidateId, candidateDirectoryId, voterDirectoryId, epoch, lastOffset, lastOffsetEpoch, isPreVote }
    // A log from before a recovery is never the better one, whatever its epoch.
    const isFormer = lastOffset < recoveryOffset()
    if (isFormer) about.lastOffsetEpoch = 0
    const answer =
      lastOffset < 0 || lastOffsetEpoch < 0 || isIllegal
        ? this.#refusal(ErrorCode.INVALID_REQUEST)
        : this.#isMistaken(request.voterId)
          ? this.#refusal(ErrorCode.INVALID_VOTER_KEY)
          : await this.#quorum(token => ({ kind: 'vote-requested', token, ...about }))
    // Refuse the pre-vote if the candidate has an empty log and does not know the cluster id that other voters have. If
    // elected, the candidate could start the cluster with a different id.
    const isIgnorant = isPreVote && lastOffset === 0 && request.clusterId === null && cluster.isNamed
    const response = this.#responseOf({ ...partitionOf(answer), voteGranted: answer.isGranted && !isIgnorant })
    // A negative offset is the question of identify.ts.
    const needsIdentity = lastOffset < 0 || isFormer || this.#isMistaken(request.voterId)
    return needsIdentity ? { ...response, identity: [await this.#identity()] } : response
  }

  async #identity(): Promise<Identity> {
    const { committed, mayFoundCluster, recoveryOffset } = this.#o
    const committedMetadata = await committed.current()
    const { nodeId, directoryId, logEndOffset, lastEpoch, isFresh } = this.#o.quorum
    return {
      nodeId,
      directoryId,
      logEndOffset,
      lastEpoch,
      isFresh,
      isRecovered: recoveryOffset() > 0,
      committedMetadata,
      mayFoundCluster: mayFoundCluster()
    }
  }

  async onBegin(request: RequestOf<typeof beginQuorumEpoch>): Promise<ResponseDraft<typeof beginQuorumEpoch>> {
    const leadership = request.topics[0]?.partitions[0]
    if (leadership) this.#noteCall(leadership.leaderEpoch, request, leadership.voterDirectoryId)
    const asked = this.#only(request)
    if (typeof asked === 'number') return { errorCode: asked }
    const errorCode = this.#o.history.appliesTo(request) ? await this.#o.history.refusalOf(request) : ErrorCode.NONE
    if (errorCode !== ErrorCode.NONE) return { errorCode }
    const { leaderId, leaderEpoch: epoch, voterDirectoryId } = asked
    const { addresses, cluster } = this.#o
    cluster.hear(leaderId, request.clusterId)
    addresses.note(asked, addresses.among(request.leaderEndpoints), false)
    const answer = this.#isMistaken(request.voterId)
      ? this.#refusal(ErrorCode.INVALID_VOTER_KEY)
      : await this.#quorum(token => ({ kind: 'begin-requested', token, leaderId, epoch, voterDirectoryId }))
    // After a recovery, the former voters can elect a second leader of this epoch. A later epoch makes it resign.
    const isRival = answer.errorCode === ErrorCode.INVALID_REQUEST && answer.epoch === epoch
    if (isRival && this.#o.recoveryOffset() > 0) this.#o.take(epochEnded(epoch))
    return this.#responseOf(partitionOf(answer))
  }

  async onEnd(request: RequestOf<typeof endQuorumEpoch>): Promise<ResponseDraft<typeof endQuorumEpoch>> {
    const asked = this.#only(request)
    if (typeof asked === 'number') return { errorCode: asked }
    const { leaderId, leaderEpoch: epoch } = asked
    const named = asked.preferredCandidates.map(each => each.candidateId)
    const preferredSuccessors = named.length > 0 ? named : asked.preferredSuccessors
    const about = { kind: 'end-requested', leaderId, epoch, preferredSuccessors } as const
    return this.#responseOf(partitionOf(await this.#quorum(token => ({ ...about, token }))))
  }

  /** Sends the response that the quorum has decided on. */
  response({ token, ...answer }: Extract<Effect, { kind: 'response' }>): void {
    this.#waiting.get(token)?.(answer)
    this.#waiting.delete(token)
  }

  /** Rejects all waiting requests. */
  close(): void {
    this.#isClosed = true
    for (const answer of this.#waiting.values()) answer(this.#refusal(ErrorCode.BROKER_NOT_AVAILABLE))
    this.#waiting.clear()
  }

  /** Precedes the check of the cluster id, because a node that has started a second cluster has another id. */
  #noteCall(epoch: number, { voterId, committedMetadata }: Addressed, directoryId: Uuid): void {
    this.#o.onCall({ epoch, committedMetadata, voter: { nodeId: voterId < 0 ? this.#o.nodeId : voterId, directoryId } })
  }

  /** Returns the request's only partition, or the error code if the request is invalid. */
  #only<P extends { readonly partitionIndex: number }>({ clusterId, topics }: Asked<P>): P | number {
    const { own } = this.#o.cluster
    // The cluster ids are compared only if both nodes have an id: a new node does not know its cluster id yet.
    if (own !== null && clusterId !== null && clusterId !== own) return ErrorCode.INCONSISTENT_CLUSTER_ID
    const [topic, ...otherTopics] = topics
    const [partition, ...others] = topic?.partitions ?? []
    const isOurs = topic?.topicName === METADATA_TOPIC && partition?.partitionIndex === 0
    return isOurs && otherTopics.length === 0 && others.length === 0 ? (partition as P) : ErrorCode.INVALID_REQUEST
  }

  /** True if the request is meant for another node. Requests of version 0 name no node. */
  #isMistaken(voterId: BrokerId): boolean {
    return voterId >= 0 && voterId !== this.#o.nodeId
  }

  #responseOf<P extends { readonly leaderId: BrokerId }>(partition: P) {
    const nodeEndpoints = this.#o.addresses.ofNodes([partition.leaderId])
    return { topics: [{ topicName: METADATA_TOPIC, partitions: [partition] }], nodeEndpoints }
  }

  #refusal(errorCode: number): Answer {
    return { errorCode, ...this.#o.view(), isGranted: false }
  }

  #quorum(input: (token: number) => Input): Promise<Answer> {
    if (this.#isClosed) return Promise.resolve(this.#refusal(ErrorCode.BROKER_NOT_AVAILABLE))
    const token = ++this.#token
    return new Promise(resolve => {
      this.#waiting.set(token, resolve)
      this.#o.take(input(token))
    })
  }
}

function partitionOf({ errorCode, leaderId, epoch }: Answer) {
  return { partitionIndex: 0, errorCode, leaderId, leaderEpoch: epoch }
}
