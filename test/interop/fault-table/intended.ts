// The cells in which the client differs on purpose from stock kafkajs or from the release.
import { ErrorCode, isRetriable } from '../../../protocol/errors.ts'

const RETRIABLE = Object.entries(ErrorCode).flatMap(([name, code]) => (isRetriable(code) ? name : []))

interface Difference {
  /** Matches `CELL: RESPECT`, as a failed check prints it. */
  readonly cells: RegExp
  readonly reason: string
}

export const INTENDED: readonly Difference[] = [
  {
    cells: /(UNKNOWN_SERVER_ERROR|(tokenProvider|plugIn\w+), throws), lasting: (rejected later|wrapped error)$/,
    reason: 'An error that is not known to be permanent is retried. If it lasts, the rejection names it.'
  },
  {
    cells: /^producer: Produce, UNKNOWN_SERVER_ERROR after, once: duplicated$/,
    reason: 'Without idempotence, any retry can duplicate. The others reject a send whose records are stored.'
  },
  {
    cells: /: Add\w+ToTxn, (INVALID_PRODUCER_EPOCH|PRODUCER_FENCED), \w+: unusable$/,
    reason: 'Fencing is final. The others go on only because the injected error has no real successor behind it.'
  },
  {
    cells: /^reconnecting producer: partitioner, throws, once: rejected$/,
    reason:
      "A partitioner's error rejects the send in all three. Stock kafkajs retries any error while it is disconnected."
  },
  {
    cells: /^(new idempotent producer|first transaction): Metadata, LISTENER_NOT_FOUND, lasting: rejected$/,
    reason: 'The partition has no leader. Stock kafkajs uses one from its request for all topics, which gets no error.'
  },
  {
    cells:
      /^(first transaction|admin.(deleteTopicRecords|fetchOffsets)): Metadata, (\w*TOPIC_\w+|INVALID_\w+), once: rejected$/,
    reason: 'The error is permanent, as for stock kafkajs.'
  },
  {
    cells: /(consumer|commits)[\w ]*: \w+, UNKNOWN_SERVER_ERROR, lasting: waited$/,
    reason: 'The consumer continues when the error has ended. The others stop for good.'
  },
  {
    cells: /^reconnecting consumer: Metadata, (closed after|silence), lasting: waited$/,
    reason: 'After a leader change, a consumer needs the new epoch to detect a truncation (KIP-320).'
  },
  {
    cells: /^reconnecting consumer: ApiVersions, INVALID_REQUEST, lasting: other error$/,
    reason: 'The crash reports the protocol error itself, as for all other requests. Stock kafkajs wraps it.'
  },
  {
    cells: /^manual commits: OffsetCommit, closed after, lasting: slower$/,
    reason: 'A commit is retried for 30 s to outlast a failover. Stock kafkajs gives up after about 10 s.'
  },
  {
    cells: /(silence|^admin.*closed after), lasting: wrapped error$/,
    reason: 'A request without a response is repeated, so the call ends with KafkaJSNumberOfRetriesExceeded.'
  },
  {
    cells: new RegExp(`^admin.*, (closed after|${RETRIABLE.join('|')}), lasting: rejected later$`),
    reason: 'An admin call retries for 30 s to outlast a failover. The others retry few errors.'
  },
  {
    cells: /^new consumer: (ApiVersions|Metadata), silence, lasting: rejected$/,
    reason: 'connect() and subscribe() reject, as in stock kafkajs.'
  },
  {
    cells: /^admin.deleteTopicRecords: DeleteRecords, UNKNOWN_SERVER_ERROR, lasting: other error$/,
    reason: 'The error is retried, and then reported as kafkajs reports the other retried errors of this call.'
  },
  {
    cells: /THROTTLING_QUOTA_EXCEEDED, lasting: other error$/,
    reason: 'kafkajs has no name for this code.'
  },
  {
    cells: /^admin.connect: ApiVersions, silence, lasting: rejected$/,
    reason: 'Stock kafkajs resolves although no broker has responded.'
  },
  {
    cells: /^admin.fetchTopicMetadata: Metadata, (LISTENER_NOT_FOUND|REPLICA_NOT_AVAILABLE), \w+: wrong result$/,
    reason: "The result reports the partition's error."
  },
  {
    cells: /^admin.createTopics: Metadata, [A-Z_]+, lasting: other error$/,
    reason: 'A broker may learn of a new topic late, so the wait for its leaders goes on until KafkaJSTimeout.'
  },
  {
    cells: /^admin.setOffsets: OffsetCommit, closed after, lasting: rejected$/,
    reason: 'No commit was confirmed. The others resolve whether or not it was stored.'
  },
  {
    cells:
      /^admin.resetOffsets: (ListOffsets, .*, lasting: rejected|Metadata, LISTENER_NOT_FOUND, lasting: other error)$/,
    reason: 'The call commits real offsets, for which it needs the leaders. The others commit -2 or -1.'
  },
  {
    cells: /^admin.deleteTopicRecords: DeleteRecords, (closed after|silence), lasting: other error$/,
    reason: 'The call reports the lost request. The others report a TypeError of their own error handling.'
  },
  {
    cells: /^admin.(fetchOffsets|deleteGroups): (FindCoordinator, .*|Metadata, closed after), lasting: other error$/,
    reason: 'A failed lookup of the coordinator has the same class as a failed request to it.'
  }
]
