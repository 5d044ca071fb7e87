// Asks a voter for a pre-vote (KIP-996). Apache Kafka 3.9 has no pre-votes, and would take the request for a real one.
// Such a voter is only asked for its leader, and counts as granting if it has none. So a node that starts or that has
// lost its links does not end the epoch of a working leader, as among newer voters.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import { vote } from '../../protocol/messages/vote.ts'
import type { RequestDraft, ResponseOf } from '../../protocol/schema.ts'
import type { PeerLink } from '../net/peers.ts'

const WITH_PRE_VOTES = 2
/** A candidate cannot have records of its own epoch. So the voter changes nothing, and responds with INVALID_REQUEST,
 *  its epoch and its leader (KafkaRaftClient.handleVoteRequest). */
const IMPOSSIBLE = { replicaEpoch: 0, lastOffsetEpoch: 0, lastOffset: 0 }

/** `isFresh`: this node has an empty directory, and takes a granted pre-vote as proof that the voter has one too. */
export async function askForPreVote(
  link: Pick<PeerLink, 'send' | 'sendExactly'>,
  request: RequestDraft<typeof vote>,
  isFresh: boolean
): Promise<ResponseOf<typeof vote>> {
  try {
    return await link.sendExactly(vote, WITH_PRE_VOTES, request)
  } catch (error) {
    if (!isFailure(error, 'ERR_UNSUPPORTED_VERSION')) throw error
  }
  const asked = request.topics?.map(topic => ({
    ...topic,
    partitions: topic.partitions?.map(each => ({ ...each, ...IMPOSSIBLE })) ?? []
  }))
  const response = await link.send(vote, WITH_PRE_VOTES - 1, { ...request, topics: asked ?? [] })
  const topics = response.topics.map(topic => ({
    ...topic,
    partitions: topic.partitions.map(each => {
      if (each.errorCode !== ErrorCode.INVALID_REQUEST) return { ...each, voteGranted: false }
      const voteGranted = each.leaderId < 0 && (!isFresh || each.leaderEpoch === 0)
      return { ...each, errorCode: ErrorCode.NONE, voteGranted }
    })
  }))
  return { ...response, topics }
}
