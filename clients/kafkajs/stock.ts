// The public exports of stock kafkajs.
import type * as Public from 'kafkajs'
// Named by its file, so that an application can make `kafkajs` an alias of this package.
import main from 'kafkajs/index.js'

/** kafkajs exports these errors without types. */
type Untyped = `KafkaJS${
  | 'ConnectionClosedError'
  | 'MemberIdRequired'
  | 'InvariantViolation'
  | 'InvalidVarIntError'
  | 'InvalidLongError'
  | 'CreateTopicError'
  | 'FetcherRebalanceError'
  | 'NoBrokerAvailableError'}`

export const kafkajs: typeof Public & Record<Untyped, new (...details: never[]) => Error> = main
export const BrokerNotFound: new (message: string) => Error = main.KafkaJSBrokerNotFound
