// The requests that brokers send each other for their kafkajs clients (broker/features/kafkajs/). Apache Kafka has none of them,
// and ApiVersions does not list them. They go only to brokers whose registration has the mark KNOWS_KAFKAJS.
import { stamps } from '../messages/produce.ts'
import { api, array, bool, f64, i32, i64, type RequestOf, text } from '../schema.ts'

const OWN = { versions: [0, 0], flexibleFrom: null, listeners: ['broker'] } as const

/** The first request of a connection. All later ones are those of this client, and are not forwarded again. */
export const forwardFor = api({
  ...OWN,
  key: 10_000,
  name: 'ForwardFor',
  request: { principal: text, clientHost: text, groupId: text.orNull().default(null) },
  response: {}
})

/** Reads the receiver's monotonic clock. With a stamp, it also dates the next request of the connection on that clock. It
 *  goes only to brokers with the mark CHECKS_STAMPS. */
export const forwardStamp = api({
  ...OWN,
  key: 10_008,
  name: 'ForwardStamp',
  request: {
    stamps
  },
  response: { clockMs: f64 }
})
export type Stamp = RequestOf<typeof forwardStamp>['stamps'][number]

/** A stopping broker repeats this while it sends its clients to the others. */
export const stopNotice = api({
  ...OWN,
  key: 10_001,
  name: 'StopNotice',
  request: {
    brokerId: i32,
    /** Only the previous release sets this, for producers that write to several brokers. */
    holdsResponses: bool,
    isPortClosed: bool,
    /** Only the previous release fills and reads this. */
    throttledProducers: array({ clientId: text, producerId: i64 })
  },
  response: { isStopping: bool }
})

/** Asks which earliest and latest offsets the receiver has told to consumers with this name. */
export const findListedOffsets = api({
  ...OWN,
  key: 10_004,
  name: 'FindListedOffsets',
  request: { principal: text, clientId: text, withinMs: i32 },
  response: { offsets: array({ topic: text, partition: i32, offset: i64, isLatest: bool }) }
})

/** Has the coordinator of the group store where its consumers have started. Other receivers ignore it. */
export const storeStartOffsets = api({
  ...OWN,
  key: 10_005,
  name: 'StoreStartOffsets',
  request: { groupId: text, starts: array({ topic: text, partition: i32, offset: i64 }) },
  response: {}
})

/** Asks what the receiver knows about the consumers with this client id. It goes only to brokers with the mark
 *  FINDS_CONSUMERS. */
export const findConsumers = api({
  ...OWN,
  key: 10_009,
  name: 'FindConsumers',
  request: { clientId: text },
  response: {
    /** The partitions of __consumer_offsets that `members` covers. */
    shards: array(i32),
    /** Since the last loss of a broker; infinite if the receiver has seen none. */
    lossAgoMs: f64,
    members: array({
      groupId: text,
      generationId: i32,
      memberId: text,
      clientHost: text,
      hasCommits: bool,
      /** `offset` is where the member would continue after a join. Without a commit, its age is infinite. */
      partitions: array({ topic: text, partition: i32, offset: i64, committedAgoMs: f64 })
    }),
    /** The members that send their heartbeats to the receiver. */
    connected: array({ memberId: text, joinedAgoMs: f64 }),
    /** The latest Fetch of each connection since the loss of a broker, for how long it has not moved back, and whether
     *  it was answered with records. */
    positions: array({ topic: text, partition: i32, offset: i64, forwardForMs: f64, hasRecords: bool })
  }
})

/** A member has joined at the sender, so it no longer sends heartbeats to the receiver. It goes only to brokers with the
 *  mark FINDS_CONSUMERS. */
export const memberMoved = api({
  ...OWN,
  key: 10_010,
  name: 'MemberMoved',
  request: { memberId: text },
  response: {}
})

/** Asks what the receiver knows about the clients with this address and client id. It goes only to brokers with the mark
 *  IS_GATEWAY. */
export const findClients = api({
  ...OWN,
  key: 10_011,
  name: 'FindClients',
  request: { clientHost: text, clientId: text, groupId: text },
  response: {
    /** One of them has written or read in older versions than kafkajs. */
    isOtherLibrary: bool,
    /** One of them has lately been told a gateway, and has not shown since whether it is a producer. */
    hasStartingClient: bool,
    /** One of them forbids the creation of topics, as every admin does. */
    mayHaveAdmin: bool,
    /** One of them adds offsets of the group to its transactions. */
    commitsInTransaction: bool,
    /** The group has members, or a consumer is about to join it. */
    hasMembers: bool
  }
})
