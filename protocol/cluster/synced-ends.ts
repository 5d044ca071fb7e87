// The request with which a follower reports what it has synced of the records that it got in a continued fetch session
// (broker/fetch/README.md). Apache Kafka does not have it, and ApiVersions does not list it. It goes over the connection
// of the session, and gets no response.
import { api, array, i32, i64, uuid } from '../schema.ts'

/** A follower reports its fsynced end offsets in a continued fetch session. There is no response. */
export const syncedEnds = api({
  key: 10_007,
  name: 'SyncedEnds',
  versions: [0, 0],
  flexibleFrom: null,
  listeners: ['broker'],
  request: {
    sessionId: i32,
    replicaId: i32,
    replicaEpoch: i64,
    partitions: array({ topicId: uuid, partition: i32, leaderEpoch: i32, syncedEndOffset: i64 })
  },
  response: {}
})
