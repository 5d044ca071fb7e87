// This node's view of the metadata quorum, under the names of Kafka's raft-metrics (KafkaRaftMetrics.java).
import { isSelfVoter } from '../../replication/quorum/state.ts'
import type { MetadataLog } from '../quorum/metadata-log.ts'
import { gauge } from './exposition.ts'

export interface QuorumSources {
  readonly controller: { readonly metadataLog: MetadataLog }
}

export function quorumLines({ controller: { metadataLog: log } }: QuorumSources): string[] {
  return [
    ...gauge('kafka_server_raft_metrics_current_leader', 'The leader of the quorum, -1 if unknown.', log.leaderId),
    ...gauge('kafka_server_raft_metrics_current_epoch', 'The epoch of the quorum.', log.leaderEpoch),
    ...gauge('kafka_server_raft_metrics_high_watermark', 'The end of the committed metadata.', log.highWatermark),
    ...gauge('kafka_server_raft_metrics_number_of_voters', 'The voters that this node knows.', log.voters.length),
    ...gauge('moldau_quorum_voter', '1 if this node is a voter.', isSelfVoter(log.quorum) ? 1 : 0)
  ]
}
