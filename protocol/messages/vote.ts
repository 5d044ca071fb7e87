// Vote, API key 52 (KIP-595). Version 1 adds directory ids (KIP-853), version 2 pre-votes (KIP-996).

import { committedMetadata } from '../committed-metadata.ts'
import { api, array, bool, i16, i32, i64, text, u16, uuid } from '../schema.ts'

/** A candidate of the metadata quorum asks for a vote. */
export const vote = api({
  key: 52,
  name: 'Vote',
  versions: [0, 2],
  flexibleFrom: 0,
  listeners: ['controller'],
  request: {
    clusterId: text.orNull().default(null),
    voterId: i32.since(1).default(-1),
    committedMetadata: committedMetadata.tag(1000, 1),
    topics: array({
      topicName: text,
      partitions: array({
        partitionIndex: i32,
        replicaEpoch: i32,
        replicaId: i32,
        replicaDirectoryId: uuid.since(1),
        voterDirectoryId: uuid.since(1),
        lastOffsetEpoch: i32,
        lastOffset: i64,
        preVote: bool.since(2)
      })
    })
  },
  response: {
    errorCode: i16,
    topics: array({
      topicName: text,
      partitions: array({
        partitionIndex: i32,
        errorCode: i16,
        leaderId: i32,
        leaderEpoch: i32,
        voteGranted: bool
      })
    }),
    nodeEndpoints: array({
      nodeId: i32,
      host: text,
      port: u16
    }).tag(0, 1),
    /** moldau's own: at most one description of the responding node (broker/quorum/answers.ts). */
    identity: array({
      nodeId: i32,
      directoryId: uuid,
      logEndOffset: i64,
      lastEpoch: i32,
      /** The node began with an empty directory, and may not vote yet. */
      isFresh: bool,
      /** Its metadata descends from `moldau quorum recover`. */
      isRecovered: bool,
      committedMetadata: committedMetadata.tag(1000, 1),
      /** It has other nodes, but its settings name none, so on an empty disk it could start a new cluster. */
      mayFoundCluster: bool.tag(1001, 1)
    }).tag(1000, 1)
  }
})
