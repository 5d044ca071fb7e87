// The cells in which the client differs on purpose from stock kafkajs or from the release.

interface Difference {
  /** Matches `CELL: RESPECT`, as a failed check prints it. */
  readonly cells: RegExp
  readonly reason: string
}

export const INTENDED: readonly Difference[] = [
  {
    cells: /(UNKNOWN_SERVER_ERROR|(tokenProvider|plugIn\w+), throws), lasting: (slower|wrapped error)$/,
    reason: 'An error that is not known to be permanent is retried. If it lasts, it is the cause of the rejection.'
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
    cells: /^first transaction: Metadata, (TOPIC_AUTHORIZATION_FAILED|INVALID_\w+), once: rejected$/,
    reason: 'The error is permanent, as for stock kafkajs. 0.5.0 happens to ask twice, and fails only if it lasts.'
  },
  {
    cells: /(consumer|commits)[\w ]*: \w+, UNKNOWN_SERVER_ERROR, lasting: waited$/,
    reason: 'The consumer continues when the error has ended. The others stop for good.'
  },
  {
    cells: /^reconnecting consumer: Metadata, (closed after|silence), lasting: waited$/,
    reason:
      'After a leader change, a consumer needs the new epoch to detect a truncation (KIP-320). 0.5.0 does not check.'
  },
  {
    cells: /^reconnecting consumer: ApiVersions, INVALID_REQUEST, lasting: other error$/,
    reason: 'The crash reports the protocol error itself, as in 0.5.0 for all other requests. Stock kafkajs wraps it.'
  },
  {
    cells: /^manual commits: OffsetCommit, closed after, lasting: slower$/,
    reason: 'A commit is retried for 30 s to outlast a failover, as in 0.5.0. Stock kafkajs gives up after about 10 s.'
  }
]
