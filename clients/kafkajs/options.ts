// The options that `moldau/kafkajs` adds to those of kafkajs. Times are in milliseconds.

export interface ProducerOptions {
  /** How long a send may take, from its call and including all retries. Default: 45 s, or more if `retry` or
   *  `requestTimeout` allows more than 30 s. */
  deliveryTimeout?: number
  /** A send is rejected if the unacknowledged sends would exceed this size. Default: 256 MiB. */
  maxBufferedBytes?: number
}

export interface DeadLetterOptions {
  topic: string
  /** How often the handler is called for a record before the record is written to the topic. Default: 5. */
  attempts?: number
}

export interface AssignedPartitions {
  partitions: { topic: string; partition: number }[]
}

export interface RevokedPartitions extends AssignedPartitions {
  /** True if the group may have removed this member, so that another one may already have the partitions. */
  lost: boolean
}

/** Options of `kafka.consumer()` that `run()` accepts too. */
export interface HandlerOptions {
  /** Awaited before the first handler of these partitions. It may call `seek()`. */
  onPartitionsAssigned?: ((event: AssignedPartitions) => unknown) | undefined
  /** Awaited after the last handler of these partitions, before another member gets them. It may commit offsets. */
  onPartitionsRevoked?: ((event: RevokedPartitions) => unknown) | undefined
  /** The largest number of messages in a batch of `eachBatch`. Default: no limit. */
  maxBatchRecords?: number | undefined
  /** Where to write a record for which the handler keeps failing. By default, no record is skipped. */
  deadLetter?: DeadLetterOptions | undefined
}

export interface RecordFailure {
  offset: string
  attempts: number
  /** What the handler has thrown in the last attempt. */
  error: Error
}

export interface PartitionStatus {
  topic: string
  partition: number
  paused: boolean
  /** The offset of the next record to handle. Null until it is known, like `lag`. */
  position: string | null
  lag: number | null
  /** When a handler last advanced the position, in milliseconds since 1970. */
  lastProgressAt: number | null
  /** Set while the partition waits for a record whose handler has failed. */
  failure: RecordFailure | null
}

export interface ConsumerStatus {
  state: 'stopped' | 'joining' | 'running' | 'rebalancing' | 'unreachable' | 'restarting' | 'stopping' | 'crashed'
  partitions: PartitionStatus[]
  /** The sum of the lags that are known. After a crash and during a rebalance, the last such sum. */
  lag: number
  /** The latest progress in any partition since `run()`. */
  lastProgressAt: number | null
}

export interface ConsumerOptions extends HandlerOptions {
  /** With 'consumer' (KIP-848), a rebalance pauses only the partitions that move. Default: 'classic'. */
  groupProtocol?: 'classic' | 'consumer' | undefined
  /** Makes the member static (KIP-345): it keeps its partitions if it restarts within its session timeout. */
  groupInstanceId?: string | undefined
  /** The consumer leaves its group if a handler neither returns nor calls `heartbeat()` for this long. Default: 5 minutes,
   *  or `sessionTimeout` if that is longer. */
  handlerTimeout?: number
  /** The limit for prefetched records. Default: 32 MiB, or twice `maxBytes` if that is more. */
  maxBufferedBytes?: number
  /** Whether to commit the starting position in a partition without a committed offset. Default: yes, but with
   *  `autoCommit: false` only from the application's first commit on. */
  commitInitialOffsets?: boolean
  /** Whether regular expressions in `subscribe()` also match topics that are created later. Default: true. */
  followNewTopics?: boolean
}
