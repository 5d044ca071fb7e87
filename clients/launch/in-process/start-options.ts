// The options that startBroker() and startCluster() have in common.
import type { LogLevel } from '../../../broker/runtime/logger.ts'
import type { GivenSchemas } from './given-schemas.ts'

export interface StartBrokerOptions {
  /** If a directory is given here, stop() keeps it. By default, the broker uses a temporary directory, which stop()
   *  removes, and does not fsync. */
  readonly dataDirectory?: string
  /** Settings by Kafka's names, as in server.properties. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /** Topics to create, as NAME:PARTITIONS: `['orders:3', 'payments:6:compact']`. */
  readonly topics?: readonly string[]
  /** A file of `moldau apply`, with the topics, users and ACLs to start with. */
  readonly apply?: string | URL
  /** Schemas to register, by subject: `{ 'orders-value': 'schemas/order.avsc' }`. */
  readonly schemas?: GivenSchemas
  /** The default is 'silent'. */
  readonly logLevel?: LogLevel
}
