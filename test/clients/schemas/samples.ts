// Schemas of all three types for one record, and a broker with a client of its registry.
import type { Test } from 'tap'
import type { StartBrokerOptions } from '../../../clients/index.ts'
import { RegistryClient, type SchemaBody } from '../../../clients/operations/schemas/client.ts'
import { registryOf } from '../../../clients/operations/schemas/through-broker.ts'
import { brokerWith } from '../commands/command-process.ts'

/** 2^53 + 1, which JSON.parse would round. */
export const LARGE = '9007199254740993'

export const record = (name: string, fields: Readonly<Record<string, unknown>>): string =>
  JSON.stringify({ type: 'record', name, fields: Object.entries(fields).map(([name, type]) => ({ name, type })) })

export const avro = (schema: string, references: SchemaBody['references'] = []): SchemaBody => {
  return { schemaType: 'AVRO', schema, references }
}

export const ORDER_FILES = {
  'order.avsc': record('shop.Order', { id: 'long', customer: 'Customer' }),
  'buyer.avsc': record('shop.Customer', { name: 'string' }),
  proto: {
    shop: {
      'order.proto': `syntax = "proto3"; package shop; import "shop/customer.proto";
        message Note { string text = 1; } message Order { int64 id = 1; Customer customer = 2; }`,
      'customer.proto': 'syntax = "proto3"; package shop; message Customer { string name = 1; }'
    }
  },
  'order.json': '{"type":"object","properties":{"id":{"type":"integer"},"customer":{"$ref":"parts/customer.json"}}}',
  parts: { 'customer.json': '{"type":"object","properties":{"name":{"type":"string"}}}' }
}

export const ORDER = `{"id":${LARGE},"customer":{"name":"Ann"}}`

export async function startRegistry(t: Test, topics: Record<string, number> = {}, options: StartBrokerOptions = {}) {
  const { broker, remote } = await brokerWith(t, topics, options)
  return { broker, remote, client: new RegistryClient(registryOf(remote)) }
}
