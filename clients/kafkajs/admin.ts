// The admin client.
import type { Admin } from 'kafkajs'
import type { Cluster } from './cluster.ts'
import { kafkajs } from './hooks/stock.ts'

export function createAdmin(options: { readonly cluster: Cluster }): Admin {
  const { cluster } = options
  return new kafkajs.Kafka(cluster.options).admin()
}
