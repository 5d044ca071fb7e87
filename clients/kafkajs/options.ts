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

export interface ConsumerOptions {
  /** The consumer leaves its group if a handler neither returns nor calls `heartbeat()` for this long. Default: 5 minutes,
   *  or `sessionTimeout` if that is longer. */
  handlerTimeout?: number
  /** The limit for prefetched records. Default: 32 MiB, or twice `maxBytes` if that is more. */
  maxBufferedBytes?: number
  /** Whether to commit the starting position in a partition without a committed offset. Default: yes, but with
   *  `autoCommit: false` only from the application's first commit on. */
  commitInitialOffsets?: boolean
  /** Where to write a record for which the handler keeps failing. By default, no record is skipped. */
  deadLetter?: DeadLetterOptions
  /** Whether regular expressions in `subscribe()` also match topics that are created later. Default: false. */
  followNewTopics?: boolean
}
