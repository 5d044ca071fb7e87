// The public exports of stock kafkajs.
import type * as Public from 'kafkajs'
// Named by its file, so that an application can make `kafkajs` an alias of this package.
import main from 'kafkajs/index.js'
import AssignerProtocol from 'kafkajs/src/consumer/assignerProtocol.js'
import PartitionAssigners from 'kafkajs/src/consumer/assigners/index.js'
import errors from 'kafkajs/src/errors.js'
import Client from 'kafkajs/src/index.js'
import loggers from 'kafkajs/src/loggers/index.js'
import Partitioners from 'kafkajs/src/producer/partitioners/index.js'
import compression from 'kafkajs/src/protocol/message/compression/index.js'

export { main }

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

function rootOf(prototype: object): object {
  const parent = Object.getPrototypeOf(prototype)
  return 'producer' in parent ? rootOf(parent) : prototype
}

/** Some tracers replace the class with a subclass. */
export const stockPrototype = rootOf(Client.prototype) as Public.Kafka

export function isStockClass(candidate: { prototype: unknown } | undefined): boolean {
  return candidate?.prototype === stockPrototype || candidate?.prototype instanceof stockPrototype.constructor
}

/** What this folder needs of the exports. A mock of the package may lack any of them. */
const unmocked = {
  ...errors,
  Kafka: Client,
  AssignerProtocol,
  PartitionAssigners,
  Partitioners,
  logLevel: loggers.LEVELS,
  CompressionTypes: compression.Types,
  CompressionCodecs: compression.Codecs
}

export const kafkajs: typeof Public & Record<Untyped, new (...details: never[]) => Error> = isStockClass(main.Kafka)
  ? { ...unmocked, ...main }
  : unmocked
export const BrokerNotFound: new (message: string) => Error = errors.KafkaJSBrokerNotFound
export const ConnectionClosed: new (message: string, address: object) => Error = errors.KafkaJSConnectionClosedError
export const AuthenticationError: new (message: string) => Error = errors.KafkaJSSASLAuthenticationError
