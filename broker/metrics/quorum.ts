// This node's view of the metadata quorum, as in Kafka's raft-metrics and raft-channel-metrics (KafkaRaftMetrics.java).
// Strimzi's rules for the JMX exporter write `raftmetrics`, the general rules `raft_metrics`.
import { isSelfVoter, type Quorum } from '../../replication/quorum/state.ts'
import type { Services } from '../handlers/base/services.ts'
import type { MetadataLog } from '../quorum/metadata-log.ts'
import { redundancyOf } from '../quorum/redundancy.ts'
import { counter, gauge, headOf } from './exposition.ts'
import { Recent } from './recent.ts'

export interface QuorumSources extends Pick<Services, 'metadata' | 'config'> {
  readonly controller: { readonly metadataLog: MetadataLog }
}

export class QuorumMetrics {
  readonly #recent = new Recent()

  /** `nowMs` counts from the start of the process. */
  lines(sources: QuorumSources, nowMs: number): string[] {
    const log = sources.controller.metadataLog
    const { appendedRecords, fetchedRecords, commits, commitMs } = log.counts
    const grown = this.#recent.growth([nowMs, appendedRecords, fetchedRecords, commits, commitMs], nowMs)
    const [passedMs = 0, appended = 0, fetched = 0, committed = 0, waitedMs = 0] = grown
    const perSecond = (count: number): number => (passedMs > 0 ? (1000 * count) / passedMs : 0)
    return [
      ...stateLines(log),
      ...redundancyLines(sources),
      ...gauge(
        'kafka_server_raftmetrics_append_records_rate',
        'Metadata records per second that this node has appended as the leader, during the last minutes.',
        perSecond(appended)
      ),
      ...gauge(
        'kafka_server_raftmetrics_fetch_records_rate',
        'Metadata records per second that this node has fetched, during the last minutes.',
        perSecond(fetched)
      ),
      ...gauge(
        'kafka_server_raftmetrics_commit_latency_avg',
        'Average milliseconds from an append of this node to its commit, during the last minutes; 0 without any. If it is high, check the disks of the voters.',
        committed > 0 ? waitedMs / committed : 0
      ),
      ...channelLines(log)
    ]
  }
}

function stateLines(log: MetadataLog): string[] {
  const both = (one: string, other: string, help: string, value: number): string[] => [
    ...gauge(one, help, value),
    ...gauge(other, help, value)
  ]
  const state = 'kafka_server_raftmetrics_current_state'
  return [
    ...both(
      'kafka_server_raft_metrics_current_leader',
      'kafka_server_raftmetrics_current_leader',
      'The leader of the quorum, -1 if unknown. If it stays -1, this node cannot reach a controller.',
      log.leaderId
    ),
    ...both(
      'kafka_server_raft_metrics_current_epoch',
      'kafka_server_raftmetrics_current_epoch',
      'The epoch of the quorum.',
      log.leaderEpoch
    ),
    ...both(
      'kafka_server_raft_metrics_high_watermark',
      'kafka_server_raftmetrics_high_watermark',
      'The end of the committed metadata.',
      log.highWatermark
    ),
    ...both(
      'kafka_server_raft_metrics_number_of_voters',
      'kafka_server_raftmetrics_number_of_voters',
      'The voters that this node knows.',
      log.voters.length
    ),
    ...gauge('kafka_server_raftmetrics_log_end_offset', "The end of this node's metadata log.", log.logEndOffset),
    ...gauge(
      'kafka_server_raftmetrics_current_vote',
      'The candidate that has the vote of this node in this epoch, or -1.',
      log.quorum.role.kind === 'leader' ? log.quorum.nodeId : log.quorum.votedId
    ),
    ...headOf(
      state,
      'gauge',
      '1 for the role of this node: leader, follower, observer, prospective, candidate, unattached or resigned.'
    ),
    `${state}{current_state="${stateOf(log.quorum)}"} 1`,
    ...gauge('moldau_quorum_voter', '1 if this node is a voter.', isSelfVoter(log.quorum) ? 1 : 0)
  ]
}

function redundancyLines({ controller, metadata, config }: QuorumSources): string[] {
  const { voters, quorum } = controller.metadataLog
  const { expectedVoters, loweredTopics } = redundancyOf(metadata.image, config)
  const hasLostVote = voters.includes(quorum.nodeId) && !isSelfVoter(quorum)
  return [
    ...gauge(
      'moldau_quorum_missing_voters',
      "Voters that must be added again after a quorum recovery, or after the replacement of this node's disk.",
      Math.max(0, expectedVoters - voters.length) + Number(hasLostVote)
    ),
    ...gauge(
      'moldau_lowered_min_isr_topics',
      'Topics whose min.insync.replicas a quorum recovery has lowered.',
      loweredTopics
    )
  ]
}

function stateOf(quorum: Readonly<Quorum>): string {
  const { kind } = quorum.role
  if (kind === 'fresh' || kind === 'absent') return 'unattached'
  return kind === 'follower' && !isSelfVoter(quorum) ? 'observer' : kind
}

/** As in Kafka, only the connections that this node has opened count. */
function channelLines({ traffic }: MetadataLog): string[] {
  return [
    ...counter(
      'kafka_server_raftchannelmetrics_request_total',
      'Requests to other nodes of the quorum.',
      traffic.requests
    ),
    ...counter(
      'kafka_server_raftchannelmetrics_response_total',
      'Responses from other nodes of the quorum.',
      traffic.responses
    ),
    ...counter(
      'kafka_server_raftchannelmetrics_outgoing_byte_total',
      'Bytes of requests to other nodes of the quorum.',
      traffic.bytesOut
    ),
    ...counter(
      'kafka_server_raftchannelmetrics_incoming_byte_total',
      'Bytes of responses from other nodes of the quorum.',
      traffic.bytesIn
    )
  ]
}
